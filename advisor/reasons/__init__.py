"""Why Ray objects do not start: one judge for reports, ``why``, the sidecar and pastes.

Three words are used:

- A **statement** is what one component says about one object, as it was read. Readers deliver it unjudged.
- A **hold** is a statement that has a known kind and has not been superseded; it is internal to this package.
- A **reason** is what users see: the holds of one kind and pattern, with the objects that they hold up.

``components`` has what each component states, and ``matching`` finds a statement's pattern. ``holds`` drops what is
superseded, ``judge`` follows objects and the log over time, and ``ranking`` has every order. ``grouping`` makes the
reasons, ``chains`` places them on the steps of a start, and both take their words from ``explanation``.
"""
