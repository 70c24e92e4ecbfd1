"""Takes the commands from rendered output, as a user would copy them, and has a real shell parse them."""

import html
import re
import subprocess
from typing import Final

_START: Final = r"(?:(?:kubectl|helm|kuberay-advisor|curl) |token=)"
"""Only Markdown names the language of a block. Elsewhere a command is recognised by its first word."""
_BLOCKS: Final = {
    "markdown": re.compile(r"^ *(`{3,})sh\n(?P<command>.*?)\n *\1$", re.MULTILINE | re.DOTALL),
    "html": re.compile(rf"<pre><code>(?P<command>{_START}.*?)</code></pre>", re.DOTALL),
    "text": re.compile(rf"^(?:Patch)? +(?:See: |Next: )?(?P<command>{_START}(?:.*\\\n)*.*)", re.MULTILINE),
}


def copy_commands(output: str, form: str) -> list[str]:
    """Return the shell blocks of an output in the form text, markdown or html; fail if one of them is damaged."""
    commands = [match["command"] for match in _BLOCKS[form].finditer(output)]
    if form == "html":
        commands = list(map(html.unescape, commands))
    for command in commands:
        # A renderer puts U+FFFD for a character that it refuses to show, and a shell takes that for a letter.
        assert "\N{REPLACEMENT CHARACTER}" not in command, command
        parsed = subprocess.run(["sh", "-n"], input=command, capture_output=True, text=True, check=False)
        assert parsed.returncode == 0, f"{command}\n{parsed.stderr}"
    return commands
