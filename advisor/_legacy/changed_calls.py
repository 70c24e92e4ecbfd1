"""Old keywords and attributes, added to today's functions and classes when their module is imported.

``changed_calls.json`` has rows for each ``module:name``, which may have moved since:

- ``"(old)": "new"``, ``".method(old)": "new"``: a keyword of a function, constructor or method was renamed.
- ``".old": "new"``: an attribute or method was renamed.
- ``".old": "module:name"``: a method or property is gone, and that function or property stands in for it.
"""

import sys
import warnings
from collections.abc import Callable, Mapping
from functools import wraps
from importlib import import_module
from types import ModuleType
from typing import Any


def restore_calls(module: ModuleType, name: str, rows: Mapping[str, str]) -> None:
    """Apply the rows of one function or class of a module."""
    owner = vars(module)[name]
    keywords: dict[str, dict[str, str]] = {}
    for use, new in rows.items():
        member, _, keyword = use.removeprefix(".").removesuffix(")").partition("(")
        if keyword:
            keywords.setdefault(member, {})[keyword] = new
        else:
            setattr(owner, member, _OldAttribute(member, new))
    for member, renamed in keywords.items():
        if isinstance(owner, type):
            method = member or "__init__"
            setattr(owner, method, _accept_keywords(getattr(owner, method), renamed))
        else:
            # The module may only have imported the function, and pickle looks for it where it is defined.
            wrapper = _accept_keywords(owner, renamed)
            vars(module)[name] = vars(sys.modules[owner.__module__])[owner.__name__] = wrapper


def _accept_keywords(function: Callable[..., object], renamed: Mapping[str, str]) -> Callable[..., object]:
    """Return a function that also accepts old names of keywords."""
    from inspect import Parameter, signature

    current = signature(function)
    if renamed.keys() <= current.parameters.keys():
        return function

    @wraps(function)
    def call(*arguments: object, **keywords: object) -> object:
        for old, new in renamed.items():
            if old in keywords:
                if new in keywords:
                    raise TypeError(f"{function.__qualname__}() got both {new} and its old name {old}")
                message = f"the argument {old} of {function.__qualname__} is {new} now"
                warnings.warn(message, DeprecationWarning, stacklevel=2)
                keywords[new] = keywords.pop(old)
        return function(*arguments, **keywords)

    added = [Parameter(old, Parameter.KEYWORD_ONLY, default=...) for old in renamed]
    parameters = sorted([*current.parameters.values(), *added], key=lambda parameter: parameter.kind)
    vars(call)["__signature__"] = current.replace(parameters=parameters)
    return call


class _OldAttribute:
    """Descriptor for a renamed or removed attribute. What stands in for it is imported on first use."""

    def __init__(self, old: str, new: str) -> None:
        self._old = old
        self._module, _, self._new = new.rpartition(":")

    def __get__(self, instance: object, owner: type) -> Any:
        # Tools such as help() read every attribute of a class, so only instances warn.
        if instance is not None:
            state = "deprecated" if self._module else f"{self._new} now"
            warnings.warn(f"{owner.__name__}.{self._old} is {state}", DeprecationWarning, stacklevel=2)
        if self._module:
            return getattr(import_module(self._module), self._new).__get__(instance, owner)
        return getattr(owner, self._new, self) if instance is None else getattr(instance, self._new)
