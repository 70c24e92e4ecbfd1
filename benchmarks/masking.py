"""The mask's time for eight times the text. ``python -m benchmarks.masking [KILOBYTES]``.

A ratio of 8 is linear, and one of 64 quadratic. Besides usual text, it repeats the beginning of each thing that the
mask looks for, so that searches start again and again and never find an end.
"""

import sys
import time
from collections.abc import Callable
from typing import Final

from advisor.sources.text.masking import mask_file, mask_secrets
from advisor.sources.text.masking.shapes import SIGNS

KILOBYTES: Final = 4.0
_FACTOR: Final = 8
_MAX_RATIO: Final = 2.0 * _FACTOR
_EVERY_SIGN: Final = " ".join(SIGNS)
"""Makes every search run."""
_USUAL: Final = {
    "a job's output": "Epoch 12: the loss went down, and all is well with the training of the model\n",
    "the operator's log": '{"level":"info","ts":"2026-01-31T10:00:00.000Z","logger":"controllers.RayCluster",'
    '"msg":"reconcilePods","RayCluster":{"name":"demo","namespace":"team-a"},"reconcileID":"1b4e28ba"}\n',
    "errors with secrets": '{"level":"error","error":"failed to unmarshal: env_vars:\\n  HF_TOKEN: abc\\n pip: []"}\n',
}
_BEGINNINGS: Final = (
    *("", "env_vars:", "env_vars:\n ", "env: {", "env: [", "token=", 'token="', "token ", "--token", "a login", "://"),
    *("name: A", '{"', "echo ", "redis-cli", "-----BEGIN PRIVATE KEY-----", "{AB ", "password: |\n "),
    *("unmarshal RuntimeEnvYAML: ", "export", "auth:\n "),
    *("curl -u", "auth=(", "/api/webhooks/", "token\n A [type=a, input_value="),
)
_REPEATED: Final = (
    *(
        " ",
        "\n",
        "\n ",
        "\\",
        '"',
        "''",
        "a",
        "A",
        "a ",
        "a:",
        "a: ",
        "a=",
        "{",
        "[",
        ",",
        ";",
        "@",
        "-",
        "?a=",
        "\x1b[",
    ),
    *("key=", "key ", "token", "token: a ", "token: {", "env:", "env:\n", "env: {", " login", "login(", "://", "://a:"),
    *("unmarshal RuntimeEnvYAML: ", " AB: ", " A=", "auth:\n ", "'a' ", 'login,a"'),
    *("sk-", " sk-", " eyJ", "name: ", "{value: ", "echo ", " mysql", "{AB ", "-----BEGIN PRIVATE KEY-----", 'pwd=\\"'),
)


def _measure(mask: Callable[[str], object], text: str) -> float:
    """Return the least CPU seconds of three runs."""
    seconds = []
    for _ in range(3):
        begin = time.process_time()
        mask(text)
        seconds.append(time.process_time() - begin)
    return min(seconds)


def _compare(mask: Callable[[str], object], beginning: str, part: str, size: float) -> tuple[float, float]:
    """Return the ratio of the times, and the seconds per megabyte of the longer text."""
    count = int(size / len(part))
    short, long = (_measure(mask, f"{beginning}{part * times} {_EVERY_SIGN}") for times in (count, count * _FACTOR))
    return long / short, long / (size * _FACTOR) * 1e6


def _mask_log(text: str) -> list[str]:
    return list(mask_file(text.split("\n")))


def _mask_log_line(text: str) -> list[str]:
    return list(mask_file([f'{{"{text}}}']))


def main() -> None:
    """Print the ratios; fail if one is far from linear."""
    size = (float(sys.argv[1]) if len(sys.argv) > 1 else KILOBYTES) * 1e3
    results = {name: _compare(_mask_log, "", part, 10 * size) for name, part in _USUAL.items()}
    worst = {
        f"{beginning!r} + {part!r} * n": _compare(mask_secrets, beginning, part, size)
        for beginning in _BEGINNINGS
        for part in _REPEATED
    }
    worst |= {f"JSON of {part!r} * n": _compare(_mask_log_line, "", part, size) for part in _REPEATED}
    for figure in range(2):
        name = max(worst, key=lambda name: worst[name][figure])
        results[f"{('highest ratio', 'slowest')[figure]} of {len(worst)}: {name}"] = worst[name]
    for name, (ratio, seconds) in results.items():
        print(f"{ratio:5.1f} times {seconds:6.2f} s per MB  {name}")
    if superlinear := [name for name, (ratio, _) in worst.items() if ratio > _MAX_RATIO]:
        sys.exit(f"more than {_MAX_RATIO:g} times: {', '.join(superlinear)}")


if __name__ == "__main__":
    main()
