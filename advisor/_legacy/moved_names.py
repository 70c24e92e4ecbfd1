"""The import hook that serves old modules and names.

``moved_names.json`` has rows for each old module, whether or not its name is still in use:

- ``"name": "module:name"``: the name was moved or renamed.
- ``"": "module"``: the other names are in that module; in one of a list of modules, if it was split.

A target may have moved again, so a row never has to change. ``released_names.json`` lists what the releases offered,
for ``import *``; it never changes either.
"""

import os
import sys
import warnings
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property, partial
from importlib import import_module
from importlib.machinery import ExtensionFileLoader, ModuleSpec, PathFinder
from types import ModuleType
from typing import Any, cast

from advisor._legacy.changed_calls import restore_calls

_OTHER_NAMES = ""


def install(package: str = "advisor", folder: str = os.path.dirname(__file__)) -> None:
    """Serve a package's old names from now on, by the tables in a folder."""
    sys.meta_path.insert(0, _Finder(_Tables(package, folder)))


class _Tables:
    """The tables of a package, each read when it is first needed."""

    def __init__(self, package: str, folder: str) -> None:
        self.package = package
        self._folder = folder

    def _read(self, name: str) -> dict[str, Any]:
        import json

        with open(os.path.join(self._folder, name), "rb") as file:
            table: dict[str, Any] = json.load(file)
        return table

    @cached_property
    def moved(self) -> dict[str, dict[str, Any]]:
        """Rows by old module."""
        return self._read("moved_names.json")

    @cached_property
    def released(self) -> dict[str, list[str]]:
        """Offered names by module."""
        return self._read("released_names.json")

    @cached_property
    def parents(self) -> set[str]:
        """The packages of the old modules."""
        found: set[str] = set()
        for module in self.moved:
            while (module := module.rpartition(".")[0]) and module not in found:
                found.add(module)
        return found

    @cached_property
    def calls(self) -> dict[str, list[tuple[str, dict[str, str]]]]:
        """Name and rows of the changed calls, by each module that may define the name today."""
        found: dict[str, list[tuple[str, dict[str, str]]]] = {}
        for old, rows in self._read("changed_calls.json").items():
            for module, name in self.follow_moves(*old.split(":")):
                found.setdefault(module, []).append((name, rows))
        return found

    def list_successors(self, module: str) -> list[str]:
        """Return the modules that took over a module's other names."""
        target = self.moved.get(module, {}).get(_OTHER_NAMES, [])
        return [target] if isinstance(target, str) else list(target)

    def follow_moves(self, module: str, name: str) -> Iterator[tuple[str, str]]:
        """Yield a place, and then each place that the name may have moved to."""
        pending, seen = [(module, name)], set()
        while pending:
            module, name = place = pending.pop()
            if place in seen:
                continue
            seen.add(place)
            yield place
            if target := self.moved.get(module, {}).get(name):
                pending.append(tuple(target.split(":")))
            else:
                pending += [(successor, name) for successor in reversed(self.list_successors(module))]

    def is_legacy(self, target: str) -> bool:
        """Whether a module or a row's target is kept only for earlier releases."""
        return target.startswith(f"{self.package}._legacy.")


class _ModuleWithOldNames(ModuleType):
    """A module that has rows in the table. All other modules stay as they are."""

    __tables__: _Tables

    def __getattr__(self, name: str) -> object:
        tables, old = self.__tables__, self.__name__
        if name in tables.moved[old] or not (name.startswith("__") or _is_submodule(self, name)):
            for module, new_name in tables.follow_moves(old, name):
                try:
                    found = ModuleType.__getattribute__(import_module(module), new_name)
                except AttributeError:
                    continue
                if isinstance(found, ModuleType):
                    continue
                state = "deprecated" if tables.is_legacy(module) else f"{module}.{new_name} now"
                warnings.warn(f"{old}.{name} is {state}", DeprecationWarning, stacklevel=2)
                return found
        raise AttributeError(f"module {old!r} has no attribute {name!r}", name=name)

    def __setattr__(self, name: str, value: object) -> None:
        # Importing a submodule binds it in its package, where it would hide an old function of the same name.
        if not (isinstance(value, ModuleType) and name in self.__tables__.moved[self.__name__]):
            super().__setattr__(name, value)

    def __reduce__(self) -> tuple[object, ...]:
        # cloudpickle, which Ray uses, handles only plain modules by itself.
        return import_module, (self.__name__,)

    @property
    def __all__(self) -> list[str]:
        tables, old = self.__tables__, self.__name__
        names = tables.released.get(old)
        if names is None:
            successors = [vars(import_module(module)) for module in tables.list_successors(old)]
            names = [name for successor in successors for name in _list_public_names(successor)]
        return sorted({*_list_public_names(vars(self)), *names, *tables.moved[old]} - {_OTHER_NAMES})


def _list_public_names(namespace: dict[str, Any]) -> list[str]:
    """Return what ``import *`` takes from a module's namespace, without modules."""
    public = [name for name, value in namespace.items() if name[0] != "_" and not isinstance(value, ModuleType)]
    return list(namespace.get("__all__", public))


def _is_submodule(package: _ModuleWithOldNames, name: str) -> bool:
    """Whether ``from package import name`` means a module, old or new."""
    module, path = f"{package.__name__}.{name}", vars(package).get("__path__")
    return module in package.__tables__.moved or bool(path and PathFinder.find_spec(module, path))


class _Finder:
    """Finds the package's modules as usual and adds what they used to offer; makes those that are gone."""

    def __init__(self, tables: _Tables) -> None:
        self._tables = tables
        self._compiled: set[str] = set()

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        """Return the spec of a module of the package, old or new; None for anything else."""
        tables = self._tables
        if not name.startswith(f"{tables.package}."):
            return None
        spec = PathFinder.find_spec(name, path, target)
        # Without a loader it is only a folder, such as one that a move left behind for its __pycache__.
        if spec is not None and spec.loader is not None:
            vars(spec.loader)["exec_module"] = partial(self._execute, spec.loader.exec_module)
        elif name in tables.moved or name in tables.parents:
            return ModuleSpec(name, cast("Any", self), is_package=name in tables.parents)
        return spec

    def create_module(self, _spec: ModuleSpec) -> None:
        """Let Python make an old module as usual."""

    def exec_module(self, module: ModuleType) -> None:
        """Add what a module used to offer."""
        tables, name, namespace = self._tables, module.__name__, vars(module)
        for member, rows in tables.calls.get(name, ()):
            if member in namespace:
                restore_calls(module, member, rows)
        if name in tables.moved:
            # A package's export gives way to a version that accepts the old calls.
            for member in tables.moved[name].keys() & namespace if "__path__" in namespace else ():
                if tables.is_legacy(tables.moved[name][member]):
                    del namespace[member]
            namespace["__tables__"] = tables
            module.__class__ = _ModuleWithOldNames
        if name in tables.parents:
            # Python looks for old submodules only in a package, and a module may have taken the package's place.
            namespace.setdefault("__path__", [])

    def _execute(self, execute: Callable[[ModuleType], None], module: ModuleType) -> None:
        execute(module)
        self.exec_module(module)
        if isinstance(module.__loader__, ExtensionFileLoader):
            self._compiled.add(module.__name__)
            self._adopt_compiled_modules()

    def _adopt_compiled_modules(self) -> None:
        """Handle the modules that compiled code has imported, which it does without asking a finder."""
        for name, module in list(sys.modules.items()):
            is_new = name.startswith(f"{self._tables.package}.") and name not in self._compiled
            if is_new and isinstance(getattr(module, "__loader__", None), ExtensionFileLoader):
                self._compiled.add(name)
                self.exec_module(module)
