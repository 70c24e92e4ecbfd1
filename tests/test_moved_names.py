import json
import subprocess
import sys
from importlib import import_module
from importlib.resources import files

import pytest

MOVED = json.loads(files("advisor").joinpath("moved_names.json").read_text())


def test_an_old_module_serves_its_names_with_a_warning() -> None:
    old = import_module("advisor.twin.parameters")
    with pytest.deprecated_call(match="advisor.simulator.parameters"):
        found = old.OperatorSettings
    assert found is import_module("advisor.simulator.parameters").OperatorSettings


def test_renamed_attribute_works_with_a_warning_and_is_unlisted() -> None:
    module = import_module("advisor.analysis.pipeline")
    with pytest.deprecated_call(match="make_report"):
        assert module.report_of is module.make_report
    assert "report_of" not in dir(module)


def test_unknown_name_or_module_is_an_error() -> None:
    with pytest.raises(AttributeError, match="no attribute 'nothing'"):
        _ = import_module("advisor.analysis.pipeline").nothing
    with pytest.raises(AttributeError, match="no attribute 'nothing'"):
        _ = import_module("advisor.twin.parameters").nothing
    with pytest.raises(ModuleNotFoundError):
        import_module("advisor.nothing")


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_every_moved_name_resolves() -> None:
    missing = [
        f"{module}.{name}"
        for module, names in MOVED.items()
        for name in names
        if name and not hasattr(import_module(module), name)
    ]
    assert missing == []


def test_the_package_itself_uses_no_old_name() -> None:
    program = "import advisor.cli, advisor.cli.analyze, advisor.cli.serve, advisor.web.service, advisor.sidecar.process"
    done = subprocess.run(
        [sys.executable, "-W", "error::DeprecationWarning", "-c", program], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
