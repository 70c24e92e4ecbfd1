"""Fuzzing of whole commands: `why` and `analyze` get damaged objects, manifests, Ray logs and dashboard answers."""

import json
import os
from random import Random

import pytest
import yaml

from tests.sources.mutated_input import mutate
from tests.support import SHARED, import_file, run

FOLDERS = sorted(path.parent for path in SHARED.glob("field/ray/*/objects.json"))
SEED = int(os.environ.get("MUTATED_SEED", "1"))
ROUNDS = int(os.environ.get("MUTATED_ROUNDS", "150")) // 40
VALUES = {
    str: (
        "",
        "0",
        "-1",
        "1e999",
        "9" * 400,
        "nan",
        "{",
        "a\nb",
        "\x1b[2J",
        "0001-01-01T00:00:00Z",
        "9999-12-31T23:59:59Z",
    ),
    int: (0, -1, 2**31 - 1, 2**63 - 1),
    bool: (True, False),
    list: ([], [{}]),
    dict: ({},),
}
ANY_VALUE = (None, 0.5, *(value for values in VALUES.values() for value in values))


def list_places(node):
    """Yield each container with a key, except those by which an API server finds an object."""
    for key in list(node) if isinstance(node, dict) else range(len(node)) if isinstance(node, list) else ():
        if key not in ("kind", "metadata", "name", "labels", "containers", "spec"):
            yield node, key
        if key != "managedFields":
            yield from list_places(node[key])


def damage_objects(random, objects):
    """Remove or replace some values, mostly by those that an API server would accept."""
    places = [place for body in objects for place in list_places(body)]
    for node, key in random.sample(places, random.choice((1, 5, 25))):
        if isinstance(node, dict) and random.random() < 0.3:
            del node[key]
        else:
            node[key] = random.choice(ANY_VALUE if random.random() < 0.1 else VALUES.get(type(node[key]), ANY_VALUE))


@pytest.fixture(scope="module")
def serve():
    return import_file(SHARED / "tools" / "frozen_cluster.py").serve


@pytest.mark.parametrize("seed", range(SEED, SEED + ROUNDS))
@pytest.mark.long_except("2")
def test_damaged_cluster_gives_an_answer_or_an_input_error(seed, serve, tmp_path, capsys):
    random = Random(seed)
    folder = random.choice(FOLDERS)
    frozen = json.loads((folder / "objects.json").read_bytes())
    damage_objects(random, frozen["items"])
    (tmp_path / "objects.json").write_text(json.dumps(frozen))
    manifests = [
        {key: body[key] for key in ("kind", "metadata", "spec")} for body in frozen["items"] if "Ray" in body["kind"]
    ]
    (tmp_path / "manifests.yaml").write_text(yaml.dump_all(manifests, Dumper=yaml.CSafeDumper))
    has_logs = random.random() < 0.7  # without them, the dashboard is asked
    for path in sorted(folder.glob("*.[lt][ox][gt]" if has_logs else "*.txt")):
        text = mutate(random, [path.read_bytes()[-20_000:]]).decode(errors="replace")
        (tmp_path / path.name).write_text(text, encoding="utf-8")
    with serve(tmp_path) as kubeconfig:
        for command in (
            ("why", *random.choice(((), ("demo",))), f"--kubeconfig={kubeconfig}"),
            ("analyze", str(tmp_path / "manifests.yaml")),
            ("analyze", *map(str, sorted(tmp_path.glob("*.[jlt][sox]*")))),
        ):
            code = run(*command, f"--output={random.choice(('text', 'json', 'markdown'))}")
            printed = capsys.readouterr()
            assert code in (0, 3), printed.err
            assert "\x1b" not in printed.out + printed.err
