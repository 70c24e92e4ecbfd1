"""Turns a source into a report: signals, findings, advice."""

from advisor.analysis.inputs.loading import LoadedInput, Source, load_facts, load_source
from advisor.analysis.options import Options, override
from advisor.analysis.pipeline import analyse, make_report

__all__ = ["LoadedInput", "Options", "Source", "analyse", "load_facts", "load_source", "make_report", "override"]
