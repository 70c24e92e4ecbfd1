"""The import hook for moved modules and names, on a small sample package."""

import inspect
import json
import pickle
import sys
from importlib import import_module

import pytest

from advisor._legacy.moved_names import install

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")
POINT = (
    "class Point:\n    def __init__(self, size=0): self.size = size\n    def grow(self, by): return self.size + by\n"
)
AREA = "def area(width, height=1): return width * height\n"


@pytest.fixture
def make_package(tmp_path, monkeypatch):
    def make(sources, moved, calls=None, released=None):
        for name, text in {"__init__.py": "", **sources}.items():
            path = tmp_path / "toy" / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        for name, table in {"moved_names": moved, "changed_calls": calls, "released_names": released}.items():
            (tmp_path / f"{name}.json").write_text(json.dumps(table or {}))
        install("toy", str(tmp_path))

    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "meta_path", list(sys.meta_path))
    yield make
    for name in [name for name in sys.modules if name.split(".")[0] == "toy"]:
        del sys.modules[name]


def run(program):
    namespace = {}
    exec(program, namespace)
    return {name: value for name, value in namespace.items() if not name.startswith("__")}


def test_module_moves_out_of_a_package_that_is_gone(make_package):
    make_package({"shapes.py": AREA}, {"toy.old.deep.shapes": {"": "toy.shapes"}})
    assert run("from toy.old.deep.shapes import area")["area"](2, 3) == 6
    assert run("from toy.old.deep import shapes")["shapes"].area(2) == 2


def test_chain_of_moves_gives_one_warning_with_the_last_name(make_package):
    moved = {
        "toy.first": {"area_of": "toy.second:get_area"},
        "toy.second": {"": "toy.third"},
        "toy.third": {"get_area": "toy.third:area"},
    }
    make_package({"third.py": AREA}, moved)
    with pytest.deprecated_call(match=r"toy\.first\.area_of is toy\.third\.area now") as caught:
        assert import_module("toy.first").area_of(4) == 4
    assert len(caught) == 1
    assert "get_area" not in dir(import_module("toy.third"))


def test_split_module_serves_names_of_each_part(make_package):
    make_package({"points.py": POINT, "areas.py": AREA}, {"toy.shapes": {"": ["toy.points", "toy.areas"]}})
    assert run("from toy.shapes import *").keys() == {"Point", "area"}


def test_package_takes_the_place_of_a_module(make_package):
    make_package({"shapes/__init__.py": "", "shapes/areas.py": AREA}, {"toy.shapes": {"": "toy.shapes.areas"}})
    assert run("from toy.shapes import area")["area"](2) == 2
    assert run("from toy.shapes import areas")["areas"].__name__ == "toy.shapes.areas"


def test_new_submodule_does_not_hide_an_old_function(make_package):
    make_package({"area/__init__.py": "", "area/area.py": AREA}, {"toy.area": {"area": "toy.area.area:area"}})
    import_module("toy.area.area")
    assert run("from toy.area import area")["area"](2) == 2


def test_module_takes_the_place_of_a_package(make_package):
    make_package({"shapes.py": AREA}, {"toy.shapes.areas": {"": "toy.shapes"}})
    assert run("from toy.shapes.areas import area")["area"](2) == 2


def test_old_package_name_has_other_content(make_package):
    sources = {"shapes/__init__.py": "__all__ = ['SIDES']\nSIDES = 4", "shapes/new.py": "", "plane.py": POINT + AREA}
    moved = {"toy.shapes": {"": "toy.plane"}, "toy.shapes.points": {"": "toy.plane"}}
    make_package(sources, moved, released={"toy.shapes": ["area"]})
    assert run("from toy.shapes import new")["new"].__name__ == "toy.shapes.new"
    assert "toy.plane" not in sys.modules
    assert run("from toy.shapes import *").keys() == {"SIDES", "area"}
    assert run("from toy.shapes.points import Point")["Point"](3).size == 3


def test_submodule_of_an_old_package_is_the_old_one(make_package):
    moved = {"toy.old": {"": "toy.new"}, "toy.old.areas": {"area_of": "toy.new.areas:area"}}
    make_package({"new/__init__.py": "", "new/areas.py": AREA}, moved)
    import_module("toy.new.areas")
    assert run("from toy.old import areas")["areas"].area_of(2) == 2


def test_folder_left_by_a_move_does_not_hide_the_old_package(make_package):
    make_package({"old/__pycache__/stale": "", "new.py": AREA}, {"toy.old": {"": "toy.new"}})
    assert import_module("toy.old").area(2) == 2


def test_unknown_name_or_module_is_an_error_even_after_a_move_back(make_package):
    make_package({"shapes.py": "import json"}, {"toy.shapes": {"": "toy.plane"}, "toy.plane": {"": "toy.shapes"}})
    for name in ("nothing", "json", "__wrapped__"):
        with pytest.raises(AttributeError, match=rf"'toy\.plane' has no attribute '{name}'"):
            getattr(import_module("toy.plane"), name)
    with pytest.raises(ModuleNotFoundError):
        import_module("toy.nothing")


def test_pickle_of_an_earlier_release_loads(make_package):
    make_package({"plane.py": POINT}, {"toy.shapes": {"Dot": "toy.plane:Point"}})
    assert pickle.loads(b"ctoy.shapes\nDot\n(I3\ntR.").size == 3
    module = import_module("toy.shapes")
    assert pickle.loads(pickle.dumps(module)) is module


def test_old_calls_follow_a_move(make_package):
    calls = {
        "toy.shapes:area_of": {"(w)": "width"},
        "toy.shapes:Point": {"(extent)": "size", ".extent": "size", ".add": "grow", ".grow(step)": "by"},
    }
    make_package({"plane.py": POINT + AREA}, {"toy.shapes": {"": "toy.plane", "area_of": "toy.plane:area"}}, calls)
    plane = import_module("toy.plane")
    with pytest.deprecated_call() as caught:
        point = plane.Point(extent=2)
        assert (plane.area(w=2, height=3), point.extent, point.add(step=1)) == (6, 2, 3)
    assert [warning.filename for warning in caught] == [__file__] * 5
    assert list(inspect.signature(plane.area).parameters) == ["width", "height", "w"]
    with pytest.raises(TypeError, match="both width and its old name w"):
        plane.area(w=1, width=1)


def test_function_with_old_keywords_stays_one_object_when_imported_elsewhere(make_package):
    sources = {"shapes.py": "from toy.plane import area", "plane.py": AREA}
    make_package(sources, {"toy.shapes": {"": "toy.plane"}}, {"toy.shapes:area": {"(w)": "width"}})
    area = import_module("toy.shapes").area
    assert area is import_module("toy.plane").area is pickle.loads(pickle.dumps(area))
    assert area(w=2) == 2


@pytest.mark.filterwarnings("error")
def test_new_calls_give_no_warning(make_package):
    make_package({"plane.py": POINT}, {}, {"toy.plane:Point": {"(extent)": "size", ".extent": "size"}})
    point = import_module("toy.plane").Point
    assert point(size=2).size == 2
    assert "extent" in dict(inspect.getmembers(point))
