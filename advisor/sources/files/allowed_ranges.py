"""Reader of files with allowed ranges of figures."""

from pathlib import Path

import msgspec

from advisor.model.results.gate import AllowedRange, AllowedRanges
from advisor.sources.text.strict_yaml import YamlFormat
from advisor.sources.text.typed_values import make_value_error

_FORMAT = YamlFormat("file with allowed ranges", AllowedRanges, "`kuberay-advisor docs analyze allowed-ranges`")


def read_allowed_ranges(path: Path) -> dict[str, AllowedRange]:
    """Read the ranges by name of the figure; errors are those of `YamlFormat.read`."""
    return _FORMAT.read(path, lambda document: _check(msgspec.convert(document, AllowedRanges)))


def _check(file: AllowedRanges) -> dict[str, AllowedRange]:
    """Refuse a file that would allow everything or nothing."""
    if not file.figures:
        raise make_value_error("needs at least one figure", "$.figures")
    for name, figure in file.figures.items():
        if figure.least is None and figure.most is None:
            raise make_value_error("needs least, most or both", f"$.figures.{name}")
        if figure.least is not None and figure.most is not None and figure.least > figure.most:
            raise make_value_error("least is above most", f"$.figures.{name}")
    return file.figures
