"""What the name of a key, flag or variable says about its value."""

import enum
import re
from functools import lru_cache
from typing import Final


class Role(enum.Enum):
    """What may follow a name."""

    PASSWORD = enum.auto()  # any text, also a plain word or a number
    SECRET = enum.auto()
    KEY = enum.auto()  # the word alone, which Kubernetes uses for labels, taints and the entries of queues
    ENVIRONMENT = enum.auto()
    SCHEME = enum.auto()  # of HTTP authentication
    LOGIN = enum.auto()


STEMS: Final = "pass|pwd|secret|token|key|cred|auth|cookie|sig|pat(?![a-z])|dsn|env|bearer|basic|login|webhook"
"""Each name with a role has one of these in lower case, so other names need not be looked at."""
VARIABLE: Final = r"[A-Z][A-Z0-9_]{1,99}+"
"""The usual name of an environment variable."""

_WORD: Final = re.compile(r"[A-Z]?[a-z]++|[A-Z]{1,99}(?![a-z])")
_ROLES: Final = {"key": Role.KEY, "pass": Role.SECRET, "bearer": Role.SCHEME, "basic": Role.SCHEME, "login": Role.LOGIN}
_ENVIRONMENTS: Final = ("env", "envs", "environ", "environment", "envvar", "envvars", "environmentvariables")
_PASSWORD_ENDINGS: Final = ("password", "passwd", "passphrase", "pwd", "requirepass")
_SECRET_ENDINGS: Final = ("secret", "token", "apikey", "accesskey", "secretkey", "privatekey", "credential")
"""These also count without a separator before them, as in PGPASSWORD."""
_SECRET_WORDS: Final = frozenset(
    {"key", "pat", "auth", "authorization", "cookie", "credentials", "creds", "signature", "sig", "dsn"}
)
_ENCODINGS: Final = frozenset({"data", "value", "b", "base", "json", "hex", "str", "string"})
"""Last words that only say how a secret is written, as in client-key-data and KEY_B64."""
_PROPERTIES: Final = frozenset(
    {"name", "namespace", "ref", "file", "path", "dir", "url", "mode", "type", "enabled"}
    | {"ids", "count", "size", "length", "limit", "ttl", "timeout", "seconds", "error"}
)
"""Last words of a variable that says where or how a secret is used."""
_PUBLIC: Final = frozenset({"topology", "label", "public", "pull", "existing", "cache", "partition", "sort", "no"})
"""Words after which "key" or "secret" is a name, as in topologyKey and imagePullSecret."""


@lru_cache(maxsize=1024)
def get_role(name: str) -> Role | None:
    """Return the role of a name in any spelling: HF_TOKEN, --hf-token, hfToken."""
    words = [word.lower() for word in _WORD.findall(name)]
    if not words:
        return None
    if len(words) == 1 and words[0] in _ROLES:
        is_setting = name.startswith("-") or name == "KEY"
        return Role.SECRET if is_setting and words[0] == "key" else _ROLES[words[0]]
    if name.endswith(".login"):
        return Role.LOGIN
    if _is_environment(words):
        return Role.ENVIRONMENT
    while len(words) > 1 and words[-1] in _ENCODINGS:
        words.pop()
    if len(words) > 1 and words[-2] in _PUBLIC:
        return None
    if name.isupper() and (words[-1] in ("keys", "secrets", "webhook") or words[-2:] == ["webhook", "url"]):
        return Role.SECRET
    # Variables are often qualified at their end, as in API_KEY_PROD and hf_token_2nd.
    is_variable = name.isupper() or ("_" in name and not {"token", "secret", "password"}.isdisjoint(words))
    if is_variable and words[-1] not in _PROPERTIES:
        return next(filter(None, map(_get_word_role, reversed(words))), None)
    return Role.SECRET if words[-2:] == ["key", "id"] else _get_word_role(words[-1])


def is_secret_name(name: str) -> bool:
    """Whether any value of this name is a secret."""
    return get_role(name) in (Role.PASSWORD, Role.SECRET)


def _is_environment(words: list[str]) -> bool:
    # Of Ray's runtime_env, only the field env_vars is one.
    return "runtime" not in words[-2:-1] and (words[-1] in _ENVIRONMENTS or "".join(words[-2:]) in _ENVIRONMENTS)


def _get_word_role(word: str) -> Role | None:
    if word == "pass" or word.endswith(_PASSWORD_ENDINGS):
        return Role.PASSWORD
    return Role.SECRET if word in _SECRET_WORDS or word.endswith(_SECRET_ENDINGS) else None
