"""Finds the secrets that their place or shape gives away: in URLs, commands and name/value pairs, and known tokens."""

import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import Final, NamedTuple

from advisor.sources.text.masking.names import VARIABLE, get_role, is_secret_name
from advisor.sources.text.masking.values import LINE_END, QUOTE, WORD_END, Span, read_value

_AFTER_SCHEME: Final = r":\\{0,8}+/\\{0,8}+/"
_URL: Final = re.compile(rf"""{_AFTER_SCHEME}((?:(?!{_AFTER_SCHEME})[^\s"<>`])*+)""")
_USER_AND_PASSWORD: Final = re.compile(r"[\w.%+-]*+:(?!\d++(?:[/?]|\Z))")
_PARAMETER: Final = re.compile(r"(?:\?|&(?:amp;)?|\\u0026)([\w.-]{1,64}+)=")
_AFTER_URL: Final = "\\',;:.)]}"
_NAME_FIELD: Final = rf"\b(?:[Nn]ame|[Kk]ey)(?:{QUOTE})?[:=][ \t]*+(?:{QUOTE})?(?P<name>[\w.-]{{1,99}}+)(?:{QUOTE})?"
_VALUE_FIELD: Final = rf"\b[Vv]alue(?:{QUOTE})?[:=][ \t]*+"
_BETWEEN_FIELDS: Final = rf"[\s,]*+(?:[+-]\s++)?(?:{QUOTE})?"
_NAME_FIRST: Final = re.compile(rf"{_NAME_FIELD}(?={_BETWEEN_FIELDS}[Vv]alue)")
_NEXT_VALUE: Final = re.compile(_BETWEEN_FIELDS + _VALUE_FIELD)
_VALUE_FIRST: Final = re.compile(
    rf"(?:\{{\s{{0,40}}+|- )(?:{QUOTE})?{_VALUE_FIELD}(?:{QUOTE})?(?P<value>[^\"'\\\r\n,]{{1,300}}+)(?:{QUOTE})?"
    rf"[\s,]{{1,40}}+(?:{QUOTE})?{_NAME_FIELD}"
)
_EXPORT: Final = re.compile(r"\b(?:export|env|declare -x)(?= )|\s(?:-e|--env)(?= )")
_ASSIGNMENT: Final = re.compile(r" [A-Za-z_]\w{0,99}+=")
_RUNTIME_ENV: Final = re.compile(r"unmarshal RuntimeEnvYAML: ((?:(?!: error ).){0,4096}+)", re.DOTALL)
"""KubeRay quotes the whole field if it does not parse (ray-project/kuberay, UnmarshalRuntimeEnvYAML)."""
_VARIABLE_KEY: Final = re.compile(rf"(?<!\S)(?!JSON:){VARIABLE}: ++")
_ARGUMENTS: Final = r"(?: {1,80}+[^\s;&|]{1,99}+){0,8}?"
_LIST_GAP: Final = re.compile(rf"{QUOTE},\s{{0,40}}+b?{QUOTE}|\s{{1,40}}+- ")
"""What separates two arguments in a list of Python, JSON or YAML."""
_QUOTED_END: Final = re.compile(rf"{QUOTE}(?=\s*+[,\])])|[\r\n]")
_PASSWORD_OPTION: Final = re.compile(
    r"""(?<![^\s"'])(?:(?:-[fkLsSv]{0,5}+[uU]|--(?:proxy-)?user)(?:=| {1,80}+)|-u)"""
    rf"""(?:{QUOTE})?[\w.@-]{{1,64}}+:(?!//|\d++(?![^\s"'\\]))"""
    rf"|\b(?:redis-cli{_ARGUMENTS} {{1,80}}+-a {{1,80}}+|mysql\w{{0,9}}+{_ARGUMENTS} {{1,80}}+-p"
    rf"|mongo\w{{0,9}}+{_ARGUMENTS} {{1,80}}+-p {{1,80}}+|sshpass {{1,80}}+-p {{0,80}}+)"
)
"""Options whose name does not say that a password follows; Docker's user:group has numbers."""
_USER_IN_PAIR: Final = (
    rf"(?i:auth|authentication|credentials?|creds)(?:{QUOTE})?(?: ?[:=] ?)?[(\[]\s{{0,40}}+"
    rf"b?{QUOTE}[^\"'\\\r\n]{{0,200}}+{QUOTE},\s{{0,40}}+(?=b?{QUOTE})"
)
_REJECTED_FIELD: Final = re.compile(
    r"(?<![\w.-])([\w.-]{1,99}+)\s{1,40}+(?=([A-Z][^\r\n]{0,200}?\[type=\w{1,40}+, input_value=))"
)
_REJECTED_VALUE: Final = re.compile(r"\[type=\w{1,40}+, input_value=((?:(?!, input_type=)[^\r\n]){1,300}+)")
_WEBHOOK_PATH: Final = (
    r"(?:hooks\.slack\.com/\w{1,20}+/|/(?:services|workflows|triggers)/(?=[TE][A-Z0-9]{1,20}+/)|/api/webhooks/"
    r"|/webhookb2/|/IncomingWebhook/|/hooks/catch/|/bot(?=\d{5,20}+:)"
    r"|/(?:web)?hooks?/(?=[A-Za-z0-9]{20}|[0-9a-f-]{36}))([\w/@:-]*\w)"
)
"""Of Slack, Discord, Teams, Zapier, Telegram and Mattermost; urllib3 prints a path apart from its host."""


def _find_in_urls(text: str) -> Iterator[Span]:
    """Yield the user part of each URL, and a query that is signed."""
    for match in _URL.finditer(text):
        url, offset = match[1], match.start(1)
        # People do not encode their passwords, so one may have a slash.
        authority = url if _USER_AND_PASSWORD.match(url) else url.partition("/")[0].partition("?")[0]
        user_end = authority.rfind("@")
        if user_end > 0:
            yield offset, offset + user_end
        query = url.find("?", user_end + 1)
        if query >= 0 and any(map(get_role, _PARAMETER.findall(url, query))):
            yield offset + query + 1, offset + len(url.partition("',")[0].rstrip(_AFTER_URL))


def _find_in_pairs(text: str) -> Iterator[Span]:
    """Yield the values of name/value pairs whose name is a variable's or a secret's."""
    position = 0
    while pair := _NAME_FIRST.search(text, position):
        position = pair.end()
        # The API server's diff of a rejected update has the old and the new value.
        while _is_private(pair["name"]) and (field := _NEXT_VALUE.match(text, position)):
            is_yaml = field[0].endswith(" ") and "," not in field[0]
            spans, position = read_value(text, field.end(), LINE_END if is_yaml else WORD_END)
            yield from spans
    yield from (pair.span("value") for pair in _VALUE_FIRST.finditer(text) if _is_private(pair["name"]))


def _find_in_runtime_env(text: str) -> Iterator[Span]:
    """Yield the value of each variable in YAML that does not parse, wherever the slip has put it."""
    for quoted in _RUNTIME_ENV.finditer(text):
        offset = quoted.start(1)
        yield from (
            (offset + start, offset + end) for start, end in _find_following(_VARIABLE_KEY, quoted[1], LINE_END)
        )


def _find_exported(text: str) -> Iterator[Span]:
    """Yield the values that a command puts into an environment."""
    position = 0
    while command := _EXPORT.search(text, position):
        position = command.end()
        while assignment := _ASSIGNMENT.match(text, position):
            spans, position = read_value(text, assignment.end())
            yield from spans


def _find_in_options(text: str) -> Iterator[Span]:
    """Yield the passwords in a command, which may be a list of arguments."""
    command, position = _LIST_GAP.sub(lambda gap: " " * len(gap[0]), text), 0
    while option := _PASSWORD_OPTION.search(command, position):
        start, position = option.span()
        is_quoted = "," in text[start:position]
        spans, position = read_value(text, position, _QUOTED_END if is_quoted else WORD_END)
        yield from spans


def _find_in_validation_errors(text: str) -> Iterator[Span]:
    """Yield what pydantic quotes below a secret's name, and mappings from which it has cut the names."""
    secret_starts = {field.end(2) for field in _REJECTED_FIELD.finditer(text) if get_role(field[1])}
    for value in _REJECTED_VALUE.finditer(text):
        if value.start(1) in secret_starts or (value[1].startswith("{") and "..." in value[1]):
            yield value.span(1)


def _is_private(name: str) -> bool:
    return name.isupper() or is_secret_name(name)


def _find_groups(pattern: re.Pattern[str], text: str) -> Iterator[Span]:
    return ((match.start(1), match.start(1) + len(match[1].rstrip())) for match in pattern.finditer(text))


def _find_following(pattern: re.Pattern[str], text: str, plain_end: re.Pattern[str] = WORD_END) -> Iterator[Span]:
    position = 0
    while match := pattern.search(text, position):
        spans, position = read_value(text, match.end(), plain_end)
        yield from spans


class _Shape(NamedTuple):
    """A search, which runs only if the text in lower case has one of ``signs``; looking for those is far faster."""

    signs: tuple[str, ...]
    find: Callable[[str], Iterator[Span]]


def _match_group(pattern: str, *signs: str) -> _Shape:
    """The secret is the pattern's group."""
    return _Shape(signs, partial(_find_groups, re.compile(pattern, re.ASCII)))


def _match_token(pattern: str, *signs: str) -> _Shape:
    """The secret is a whole word."""
    return _match_group(rf"(?<![\w-])({pattern})", *signs)


def _match_prefix(pattern: str, *signs: str) -> _Shape:
    """The secret is the value after the pattern."""
    return _Shape(signs, partial(_find_following, re.compile(pattern)))


_SHAPES: Final = (
    _Shape(("://", "\\/"), _find_in_urls),
    _Shape(("value",), _find_in_pairs),
    _Shape(("runtimeenvyaml",), _find_in_runtime_env),
    # Kubernetes' EnvVar, as Go prints it with %v, and as the API server rejects it
    _match_group(rf"\{{{VARIABLE} ([^{{}}\r\n]{{1,300}}?) <?nil>?\}}", "nil}", "nil>}"),
    _match_prefix(r"\benv\[\d{1,4}+\]\.value: Invalid value: ", "].value: "),
    # Go's data source names have no scheme; an image has a digest in that place
    _match_group(r"""(?<![^\s"'=(])[\w.-]{1,64}+:([^\s"'@/]{1,200}+)@(?!sha\d)(?=\w)""", "@"),
    _match_prefix(_USER_IN_PAIR, "auth", "cred"),
    _Shape(("input_value=",), _find_in_validation_errors),
    # commands
    _Shape(("export ", " -x ", "-e ", "env "), _find_exported),
    _match_prefix(rf"\bENV {VARIABLE} ", "env "),
    _Shape(("-u", "curl", "redis-cli", "mysql", "mongo", "sshpass"), _find_in_options),
    _match_prefix(r"\becho (?:-n )?(?=[^|\r\n]{1,300}+\| ?(?:[\w-]{1,40}+ ){1,3}login\b)", " login"),
    # JSON Web Tokens, and the tokens of Hugging Face, GitHub, AWS and Google
    _match_token(r"eyJ[\w-]{8,}+\.[\w.-]++", "eyj"),
    _match_token(r"hf_[A-Za-z0-9]{16,}+", "hf_"),
    _match_token(r"gh[pousr]_[A-Za-z0-9]{16,}+|github_pat_\w{16,}+", "ghp_", "gho_", "ghu_", "ghs_", "ghr_", "_pat_"),
    _match_token(r"A[KS]IA[A-Z0-9]{16}|AIza[\w-]{30,}+", "akia", "asia", "aiza"),
    # Those of OpenAI, GitLab and Slack. A name such as sk-learn-training-job has only short words in lower case.
    _match_token(r"(?:sk|glpat|xox[a-z])-(?=[\w-]{0,40}?(?:[A-Z]|[a-z0-9]{20}))[\w-]{16,}+", "sk-", "glpat-", "xox"),
    _match_group(_WEBHOOK_PATH, "hook", "/services/", "/workflows/", "/triggers/", "/bot"),
    _match_group(
        r"-----BEGIN [A-Z ]{0,30}PRIVATE KEY-----\s*+((?:[\w+/=]{16,}+\s*+|[\w+/=]++\s*+(?=-----END))++)", "-----begin"
    ),
)
SIGNS: Final = tuple(sign for shape in _SHAPES for sign in shape.signs)


def find_shapes(text: str, lowered: str) -> Iterator[Span]:
    """Yield the secrets, in no order; ``lowered`` is the text in lower case."""
    for shape in _SHAPES:
        if any(sign in lowered for sign in shape.signs):
            yield from shape.find(text)
