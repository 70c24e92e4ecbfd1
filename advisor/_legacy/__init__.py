"""What earlier releases offered and the product no longer uses, served with a deprecation warning.

``moved_names`` serves old modules and names, ``changed_calls`` old keywords and attributes; each by the table of its
name. The other modules hold code that only those tables refer to. Only ``advisor/__init__.py`` imports this package.
"""
