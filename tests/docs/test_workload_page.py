import re
from pathlib import Path
from typing import Final

import msgspec
import pytest
import yaml

from advisor.sources.files import workload_spec
from advisor.sources.files.workload_file import read_workload
from advisor.sources.files.workload_spec import WorkloadSpec
from fakes.paths import ROOT
from scripts.manual_pages import read_example, read_section

PAGE: Final = read_section("formats", "workload-file")
EXAMPLE: Final = (ROOT / "advisor/examples/workload-with-every-key.yaml").read_text(encoding="utf-8")
PARTS: Final = tuple(
    (kind, field)
    for kind in vars(workload_spec).values()
    if isinstance(kind, type) and issubclass(kind, msgspec.Struct)
    for field in kind.__struct_fields__
)


@pytest.mark.parametrize(("kind", "field"), PARTS, ids=lambda value: getattr(value, "__name__", value))
def test_every_key_is_on_the_page(kind: type[msgspec.Struct], field: str) -> None:
    assert re.search(rf"^\|.*`{field}`", PAGE, flags=re.MULTILINE), f"{kind.__name__}.{field}"


def test_every_key_on_the_page_is_accepted() -> None:
    rows = re.findall(r"^\| (`\w+`(?:, `\w+`)*) \|", PAGE, flags=re.MULTILINE)
    named = {name for row in rows for name in re.findall(r"`(\w+)`", row)}
    assert named == {field for _, field in PARTS}


@pytest.mark.parametrize(("kind", "field"), PARTS, ids=lambda value: getattr(value, "__name__", value))
def test_every_key_is_in_the_example(kind: type[msgspec.Struct], field: str) -> None:
    assert re.search(rf"\b{field}:", EXAMPLE), f"{kind.__name__}.{field}"


def test_example_is_a_valid_workload(tmp_path: Path) -> None:
    path = tmp_path / "example.yaml"
    path.write_text(EXAMPLE, encoding="utf-8")
    scenario = read_workload(path)
    workload = scenario.workload
    assert (len(workload.existing), len(workload.arrivals)) == (21, 25)
    assert (len(workload.scalings), len(workload.deletions)) == (1, 5)
    assert (len(workload.writers), len(workload.restarts)) == (1, 1)
    assert (scenario.settings.concurrency, scenario.settings.cpu_limit_cores) == (2, 1.0)
    assert ([job.key for job in workload.cron_jobs], len(scenario.settings.gates)) == (["default/hourly-0"], 3)
    assert scenario.world.faults.pod_refused_namespace == "team-b"
    assert workload.duration_seconds == 600.0


def test_short_example_is_a_valid_workload(tmp_path: Path) -> None:
    (path := tmp_path / "short.yaml").write_text(read_example("formats", "workload-file"), encoding="utf-8")
    assert len(read_workload(path).workload.arrivals) == 10


def test_documented_defaults_match_the_code() -> None:
    defaults = msgspec.to_builtins(WorkloadSpec())
    for part in ("operator", "world", "faults"):
        section = read_section("formats", part)
        for name, default in re.findall(r"^\| `(\w+)` \| ([^|]+) \|", section, flags=re.MULTILINE):
            documented_default = yaml.safe_load(default.strip().strip("`"))
            if default.strip() not in ("none", "all", "never", ""):
                assert defaults[part][name] == documented_default or list(defaults[part][name]) == documented_default, (
                    name
                )
