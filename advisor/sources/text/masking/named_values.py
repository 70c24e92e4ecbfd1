"""Finds the values that a name marks as secret: of keys, flags and variables, in environments, and after a login."""

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from advisor.sources.text.masking.names import STEMS, VARIABLE, Role, get_role
from advisor.sources.text.masking.values import (
    LINE_END,
    OPENING,
    QUOTE,
    REFERENCES,
    WORD_END,
    Found,
    Span,
    read_collection,
    read_entries,
    read_value,
)

_MAX_LOOK_CHARACTERS: Final = 120
"""How far a decision looks to either side of a name; the limit keeps the time linear."""
_MAX_LOGIN_ARGUMENTS: Final = 12
_STEM: Final = re.compile(rf"(?:{STEMS})[\w.-]*+")
_NAME_CHARACTERS: Final = "abcdefghijklmnopqrstuvwxyz0123456789_.-"
_ASSIGNMENT: Final = re.compile(
    rf"(?:{QUOTE}\]?)?(?:[ \t]++(?:=>|:=|=(?!=)|:)[ \t]*+|(?:=>|:=|:(?!//|:))[ \t]*+|=(?!=))"
)
_NEXT_ARGUMENT: Final = re.compile(
    rf"(?:{QUOTE})?(?:,\s*+|[ \t]*+(?:\\++[ \t]*+)?[\r\n]\s*+(?:- )?|[ \t]++(?:(?:-|\\++) ++)?)"
)
"""What separates the words of a command: in a shell, in a JSON or Python list, or in a YAML list."""
_NEXT_WORD: Final = re.compile(r"[ \t]++(?:(?:is|was|provided:|given:) )?")
_NEXT_LINE: Final = re.compile(r"[\r\n]++(?P<indent>[ \t]*+)(?:- )?(?P<key>[\w.-]{1,99}+:(?!\S))?")
_VARIABLE_FOLLOWS: Final = re.compile(rf"\s++{VARIABLE}:")
_PAIR: Final = re.compile(rf"{QUOTE}, ?(?=b?{QUOTE})")
_CALL: Final = re.compile(rf"[\w.]{{0,60}}+(?=\(b?{QUOTE})")
"""A tuple of texts, or a call such as ``HTTPBasicAuth("user", "password")``."""
_AUTHENTICATION_SCHEME: Final = re.compile(r"(?i:bearer|basic|token|apikey|negotiate|digest) ++")
_CONNECTION_VALUE: Final = re.compile(r"""[^;=\r\n"'{]{1,64}+(?=;)""")
_COMMAND_END: Final = re.compile(r"[&|;<>#)\]}]|\Z")
_SENTENCE_BEFORE: Final = re.compile(r"[A-Za-z)] ")
_PLAIN_WORD: Final = re.compile(
    r"""(?:[A-Za-z][a-z]{0,14}+(?:[-/'][a-z]{1,15}+){0,8}+|[A-Z]{2,5}+|\d{3}|x509)(?=[.,:;!?)]?(?:[\s\\"'`]|\Z))"""
)
"""A word of a sentence, the name of an object, or the beginning of one of Go's errors."""
_FURTHER_WORD: Final = re.compile(r"""[,:]? ["(]?[\w/.'-]{1,99}+(?![:=])""")
_SMALL_WORD: Final = re.compile(r"(?:flag|option|argument|is|was|to|and|or|for|with|must|requires|in|instead)\s")
_NO_SECRET: Final = re.compile(
    rf"(?:{QUOTE})?(?:(?i:true|false|none|null|nil|<nil>|<none>)|\$[({{]?{VARIABLE}[)}}]?)(?![^\s,;)\]}}\\\"'])"
    rf"|{QUOTE}[,\]}})](?![^\s\\\"'\]}}])"
)
"""A switch, a reference to a variable, or the end of the text around an empty value."""
_SMALL_NUMBER: Final = re.compile(r"\d{1,5}+(?![^\s,;:)\]}/\\\"'])")
_CANDIDATE: Final = re.compile(rf"(?:b?{QUOTE})?([^\s\\\"']++)")
_RUN: Final = re.compile(r"[A-Za-z0-9]{8,}+")
_MIN_RANDOM_CHARACTERS: Final = 16
"""Longer than a word, and than the suffixes that Kubernetes adds to names."""


class _Name(NamedTuple):
    """A name in a text, with the beginning of its line."""

    text: str
    role: Role
    before: str
    end: int
    is_quoted: bool

    @property
    def is_flag(self) -> bool:
        return self.text.startswith("-")

    @property
    def is_variable(self) -> bool:
        return self.text.isupper() or "_" in self.text

    @property
    def begins_line(self) -> bool:
        return not self.before.strip(" \t-")

    @property
    def indent(self) -> int:
        return len(self.before) - len(self.before.lstrip(" \t-"))

    @property
    def is_in_sentence(self) -> bool:
        # A quote that does not end after the name begins a text of its own, such as a header.
        before = self.before.rstrip("\\\"'") if self.is_quoted else self.before
        return _SENTENCE_BEFORE.fullmatch(before[-2:]) is not None


def find_named_values(text: str, lowered: str) -> Iterator[Span]:
    """Yield the secret values; ``lowered`` is the text in lower case."""
    position = 0
    while stem := _STEM.search(lowered, position):
        earliest = max(0, stem.start() - _MAX_LOOK_CHARACTERS)
        start = earliest + len(lowered[earliest : stem.start()].rstrip(_NAME_CHARACTERS))
        position = stem.end()
        name = text[start:position]
        if len(name) <= _MAX_LOOK_CHARACTERS and (role := get_role(name)):
            before = text[earliest:start].replace("\r", "\n").rpartition("\n")[2]
            is_quoted = text.startswith(("\\", '"', "'"), position)
            if found := _read_after(text, _Name(name, role, before, position, is_quoted)):
                yield from found.spans
                position = max(position, found.end)


def _read_after(text: str, name: _Name) -> Found | None:
    if name.role is Role.LOGIN:
        return _read_login(text, name)
    assignment = _ASSIGNMENT.match(text, name.end)
    if name.role is Role.ENVIRONMENT:
        return _read_environment(text, name, assignment)
    if assignment is None:
        return _read_argument(text, name) if name.is_flag else _read_next_word(text, name)
    if name.role is Role.SCHEME or name.role is Role.KEY:
        return read_value(text, assignment.end()) if _looks_random(text, assignment.end()) else None
    return _read_assigned(text, name, assignment[0], assignment.end())


def _read_environment(text: str, name: _Name, assignment: re.Match[str] | None) -> Found | None:
    is_rays = "var" in name.text.lower()  # a mapping, where Kubernetes has a list of names and values
    references = () if is_rays else REFERENCES
    if assignment is None:
        if text.startswith("({", name.end):  # Python's os.environ
            return read_collection(text, name.end)
        lacks_colon = is_rays and _VARIABLE_FOLLOWS.match(text, name.end)
        return read_entries(text, name.end, name.indent, references, has_any_names=True) if lacks_colon else None
    start = assignment.end()
    if OPENING.match(text, start) and not text.startswith(("(", "[Errno"), start):
        return read_collection(text, start, references)
    return read_entries(text, start, name.indent, references, has_any_names=is_rays and ":" in assignment[0])


def _read_assigned(text: str, name: _Name, separator: str, start: int) -> Found | None:
    """Read the value after ``=`` or ``:``."""
    has_colon = separator.rstrip().endswith(":")
    is_part_of_path = has_colon and name.before.endswith(("/", ":"))  # namespace/name: ..., or image:tag
    is_count = name.role is not Role.PASSWORD and not name.is_variable and _SMALL_NUMBER.match(text, start)
    if is_part_of_path or is_count or _NO_SECRET.match(text, start):
        return None
    if has_colon and text.startswith(("\r", "\n"), start):
        return _read_below(text, name, start)
    if scheme := _AUTHENTICATION_SCHEME.match(text, start):
        if "auth" in name.text.lower() and not _is_sentence(text, name, scheme.end()):
            return read_value(text, scheme.end())
    if has_colon and separator.endswith(" ") and _is_sentence(text, name, start):
        return None
    if text.startswith(("{", "[", "map["), start):
        collection = read_collection(text, start, REFERENCES)
        rest = read_value(text, collection.end) if text[collection.end : collection.end + 1].isalnum() else None
        return collection if rest is None else Found([(start, rest.end)], rest.end)
    if name.before.endswith(";") and (value := _CONNECTION_VALUE.match(text, start)):
        return Found([value.span()], value.end())
    if call := _CALL.match(text, start):
        return read_collection(text, call.end())
    has_blanks = has_colon and (name.begins_line or name.text.lower().endswith("cookie"))
    return read_value(text, start, LINE_END if has_blanks else WORD_END)


def _read_below(text: str, name: _Name, start: int) -> Found | None:
    """Read a value that begins in the next line: YAML, or a text that was wrapped."""
    line = _NEXT_LINE.match(text, start)
    if line is None:
        return None
    if line["key"]:
        is_mapping = name.begins_line and len(line["indent"]) > name.indent
        return read_entries(text, start, name.indent, REFERENCES, has_any_names=True) if is_mapping else None
    is_yaml = bool(line["indent"]) and (name.is_variable or not name.is_in_sentence)
    return read_value(text, line.end(), LINE_END) if is_yaml or _looks_random(text, line.end()) else None


def _is_sentence(text: str, name: _Name, start: int) -> bool:
    """Whether a colon only joins the parts of an error, as in "failed to get token: connection refused"."""
    word = None if name.is_variable else _PLAIN_WORD.match(text, start)
    if word is None:
        return False
    goes_on = _FURTHER_WORD.match(text, word.end()) is not None
    if name.role is Role.PASSWORD:
        return name.is_in_sentence and goes_on
    return name.is_in_sentence or goes_on


def _read_argument(text: str, name: _Name) -> Found | None:
    """Read the word after a flag."""
    gap = _NEXT_ARGUMENT.match(text, name.end)
    if gap is None or name.role is Role.SCHEME:
        return None
    is_last_word = _ends_command(gap[0]) and not _looks_random(text, gap.end())
    is_prose = is_last_word or _SMALL_WORD.match(text, gap.end())
    if is_prose or _is_flag(text, gap.end()) or _NO_SECRET.match(text, gap.end()):
        return None
    return read_value(text, gap.end())


def _read_next_word(text: str, name: _Name) -> Found | None:
    """Read a value that only a blank or a tuple's comma separates from its name."""
    if name.before.rstrip("b\\\"'").endswith("(") and name.role is not Role.KEY:
        if pair := _PAIR.match(text, name.end):
            return read_value(text, pair.end())
    gap = _NEXT_WORD.match(text, name.end)
    if gap is None:
        return None
    candidate = _CANDIDATE.match(text, gap.end(), gap.end() + _MAX_LOOK_CHARACTERS)
    if candidate is None or (name.text.lower() == "secret" and candidate[1].islower()):  # the name of a Secret
        return None
    is_quoted = candidate.start(1) > gap.end()
    has_digit = any(map(str.isdigit, candidate[1])) and "=" not in candidate[1]
    is_password = name.role is Role.PASSWORD and (is_quoted or has_digit or name.text == "requirepass")
    is_bearer = name.text == "Bearer" and not _PLAIN_WORD.match(text, gap.end()) and "=" not in candidate[1].rstrip("=")
    return read_value(text, gap.end()) if is_password or is_bearer or _looks_random(text, gap.end()) else None


def _read_login(text: str, name: _Name) -> Found | None:
    """Read the arguments of a command such as ``wandb login``, or of a call of ``login``."""
    if text.startswith("(", name.end):
        return read_collection(text, name.end)
    if name.text != "login" or name.begins_line:
        return None
    spans: list[Span] = []
    position, is_after_flag = name.end, False
    for _ in range(_MAX_LOGIN_ARGUMENTS):
        gap = _NEXT_ARGUMENT.match(text, position)
        if gap is None or _COMMAND_END.match(text, gap.end()) or _ends_command(gap[0]):
            break
        is_flag = _is_flag(text, gap.end())
        word = None if is_flag or is_after_flag else _PLAIN_WORD.match(text, gap.end())
        if word and not text.startswith((" -", " &&", " |"), word.end()):  # a sentence: "login failed for ..."
            break
        value = read_value(text, gap.end())
        if is_flag:
            spans += [(text.index("=", *span) + 1, span[1]) for span in value.spans if "=" in text[slice(*span)]]
        else:
            spans += value.spans
        position, is_after_flag = value.end, is_flag
        if text.endswith(";", 0, position):
            break
    return Found(spans, position)


def _ends_command(gap: str) -> bool:
    """Whether there is a line end that neither a backslash, a comma nor the dash of a list continues."""
    return ("\n" in gap or "\r" in gap) and not any(mark in gap for mark in "\\,-")


def _is_flag(text: str, start: int) -> bool:
    word = _CANDIDATE.match(text, start, start + _MAX_LOOK_CHARACTERS)
    return word is not None and (word[1].startswith("--") or (word[1].startswith("-") and len(word[1]) == len("-p")))


def _looks_random(text: str, start: int) -> bool:
    """Whether the word at a position is neither a word nor a name."""
    word = _CANDIDATE.match(text, start, start + _MAX_LOOK_CHARACTERS)
    if word is None or word[1].startswith(("/", "{", "[", "(", "http")):
        return False
    for run in _RUN.findall(word[1]):
        has_digit, has_both_cases = not run.isalpha(), not (run.islower() or run.isupper() or run.isdigit())
        if has_digit and (has_both_cases or len(run) >= _MIN_RANDOM_CHARACTERS):
            return True
    return False
