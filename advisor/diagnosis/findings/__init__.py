"""The rules of all findings. Each `FindingCode` has one module here, such as `hot_key.py` for `hot-key`.

A finding is a diagnosed cause with its evidence. The engine (`advisor.diagnosis.engine`) gives each rule a `Case`: the
figures of one episode, which is a stretch of time in which the operator behaved uniformly. The figures come from
samples of the metrics over time, from saved scrapes or a log, or from a facts file that a user has written. Any figure
may be unknown. If the operator was down throughout an episode, only the rule of `operator-fails` is applied. The engine
may drop a finding that a rule has returned, for example if there are too few scrapes.

The modules have the same parts:

- ``_PAGE`` is the finding's page in the manual.
- `_examine` returns the finding if the figures prove it, and otherwise None. A finding has checks, which are questions
  that could refute it, and instructions for the user (`next_steps`). Its `lost_seconds` is the waiting time that it
  explains, by which findings of equal severity and `Role` are ranked.
- `_suspect`, if the module has it, returns None or a `Candidate`: a cause that is possible but not proven, with the
  figures that would decide. Its weight says how likely the cause is. The usual weights are, from the highest to the
  lowest, `LIKELY`, `EVEN`, `SLIGHT` and `REMOTE`.
- `RULE` joins these parts, and says what the finding means for the recommendation.

Names such as `thresholds.error_ratio` and `policy.fewest_workers` are fields of `Thresholds` and `Policy`, which users
can change. docs/walkthroughs/new-finding.md shows how to add a finding.
"""

from importlib import import_module

from advisor.diagnosis.rule import Rule
from advisor.model.finding import FindingCode

RULES: tuple[Rule, ...] = tuple(import_module(f"{__name__}.{code.name.lower()}").RULE for code in FindingCode)
