"""The rules of all findings: one module for each ``FindingCode``, named after it."""

from importlib import import_module

from advisor.diagnosis.rule import Rule
from advisor.model.finding import FindingCode

RULES: tuple[Rule, ...] = tuple(import_module(f"{__name__}.{code.name.lower()}").RULE for code in FindingCode)
