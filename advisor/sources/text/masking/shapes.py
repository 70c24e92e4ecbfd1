"""Finds the secrets that their place or shape gives away: in URLs, commands and name/value pairs, and known tokens."""

import re
from collections.abc import Iterator
from typing import Final

from advisor.sources.text.masking.names import VARIABLE, get_role, is_secret_name
from advisor.sources.text.masking.values import LINE_END, QUOTE, WORD_END, Span, read_value

SIGNS: Final = (
    r"@|://|/\\\\|value|export |-e |-u |--user|redis-cli|mysql|nil>?\}|-----begin|hooks\.slack"
    r"|eyj|hf_|gh[pousr]_|glpat-|sk-|xox|a[ks]ia|aiza"
)
"""Each text in which something is found here has one of these in lower case, or one of `names.STEMS`."""

_AFTER_SCHEME: Final = r":\\{0,8}+/\\{0,8}+/"
_URL_CHARACTER: Final = r"""[^\s"<>`]"""
_URL: Final = re.compile(rf"{_AFTER_SCHEME}((?:(?!{_AFTER_SCHEME}){_URL_CHARACTER})*+)")
_USER_AND_PASSWORD: Final = re.compile(r"[\w.%+-]*+:(?!\d++(?:[/?]|\Z))")
_WITHOUT_SCHEME: Final = re.compile(r"""(?<![^\s"'=(])[\w.-]{1,64}+:([^\s"'@/]{1,200}+)@(?!sha\d)(?=\w)""")
"""As in Go's data source names; an image has a digest in that place."""
_PARAMETER: Final = re.compile(r"(?:\?|&(?:amp;)?|\\u0026)([\w.-]{1,64}+)=")
_AFTER_URL: Final = "\\',;:.)]}"
_TOKEN: Final = re.compile(
    r"(?<![\w-])(?:"
    r"eyJ[\w-]{8,}+\.[\w.-]++"  # a JSON Web Token
    r"|(?:hf|gh[pousr])_[A-Za-z0-9]{16,}+|github_pat_\w{16,}+"
    r"|(?:sk|glpat|xox[abeprs])-(?=[\w-]{0,40}?(?:[A-Z]|[a-z0-9]{20}))[\w-]{16,}+"  # names have short, small words
    r"|A[KS]IA[A-Z0-9]{16}|AIza[\w-]{30,}+"
    r")",
    re.ASCII,
)
"""Tokens that need no name: of Hugging Face, GitHub, OpenAI, GitLab, Slack, AWS and Google."""
_WEBHOOK: Final = re.compile(r"hooks\.slack\.com/\w{1,20}+/([\w/]++)")
_PRIVATE_KEY: Final = re.compile(
    r"-----BEGIN [A-Z ]{0,30}PRIVATE KEY-----\s*+((?:[A-Za-z0-9+/=]{16,}+\s*+|[A-Za-z0-9+/=]++\s*+(?=-----END))++)"
)
_BEFORE_VALUE: Final = re.compile(
    r"(?:\bexport|\bdeclare -x|\s-e|\s--env) [A-Za-z_]\w{0,99}+="
    r"|\s(?:-u|--user)[ =][\w.@-]{1,64}+:(?!\d++\s)"  # of curl; Docker takes a user and a group by number
    r"|\b(?:redis-cli(?: [^\s;&|]{1,99}+){0,8}? -a |sshpass -p ?|mysql(?: [^\s;&|]{1,99}+){0,8}? -p)"
    r"|\benv\[\d{1,4}+\]\.value: Invalid value: "
)
_PIPED_TO_LOGIN: Final = re.compile(r"\becho (?:-n )?(?=[^|\r\n]{1,300}+\| ?(?:[\w-]{1,40}+ ){1,3}login\b)")
_GO_VARIABLE: Final = re.compile(rf"\{{{VARIABLE} ([^{{}}\r\n]{{1,300}}?) <?nil>?\}}")
"""Kubernetes' EnvVar, as Go prints it with %v."""
_NAME_FIELD: Final = rf"\b(?:[Nn]ame|[Kk]ey)(?:{QUOTE})?[:=][ \t]*+(?:{QUOTE})?(?P<name>[\w.-]{{1,99}}+)(?:{QUOTE})?"
_VALUE_FIELD: Final = rf"\b[Vv]alue(?:{QUOTE})?[:=][ \t]*+"
_BETWEEN_FIELDS: Final = rf"[\s,]*+(?:[+-]\s++)?(?:{QUOTE})?"
_NAME_FIRST: Final = re.compile(rf"{_NAME_FIELD}(?={_BETWEEN_FIELDS}[Vv]alue)")
_NEXT_VALUE: Final = re.compile(_BETWEEN_FIELDS + _VALUE_FIELD)
_VALUE_FIRST: Final = re.compile(
    rf"(?:\{{\s{{0,40}}+|- )(?:{QUOTE})?{_VALUE_FIELD}(?:{QUOTE})?(?P<value>[^\"'\\\r\n,]{{1,300}}+)(?:{QUOTE})?"
    rf"[\s,]{{1,40}}+(?:{QUOTE})?{_NAME_FIELD}"
)


def find_shapes(text: str, lowered: str) -> Iterator[Span]:
    """Yield the secrets, in no order; ``lowered`` is the text in lower case."""
    for url in _URL.finditer(text):
        yield from _find_in_url(url[1], url.start(1))
    yield from (token.span() for token in _TOKEN.finditer(text))
    for pattern in (_WEBHOOK, _PRIVATE_KEY, _GO_VARIABLE, *([_WITHOUT_SCHEME] if "@" in text else [])):
        yield from ((match.start(1), match.start(1) + len(match[1].rstrip())) for match in pattern.finditer(text))
    for pattern in (_BEFORE_VALUE, *([_PIPED_TO_LOGIN] if "login" in text else [])):
        yield from _find_after(pattern, text)
    if "value" in lowered:
        yield from _find_in_pairs(text)


def _find_in_url(url: str, offset: int) -> Iterator[Span]:
    """Yield the user part, and a query that is signed; ``url`` begins after the scheme."""
    # People do not encode their passwords, so one may have a slash.
    authority = url if _USER_AND_PASSWORD.match(url) else url.partition("/")[0].partition("?")[0]
    user_end = authority.rfind("@")
    if user_end > 0:
        yield offset, offset + user_end
    query = url.find("?", user_end + 1)
    if query >= 0 and any(get_role(name) for name in _PARAMETER.findall(url, query)):
        yield offset + query + 1, offset + len(url.partition("',")[0].rstrip(_AFTER_URL))


def _find_after(pattern: re.Pattern[str], text: str) -> Iterator[Span]:
    position = 0
    while match := pattern.search(text, position):
        spans, position = read_value(text, match.end())
        yield from spans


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


def _is_private(name: str) -> bool:
    return name.isupper() or is_secret_name(name)
