"""Help that lists the options of a command under headings."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

import click

INPUT_SECTIONS: Final = {
    "Read a cluster": (
        "--kubernetes",
        "--kubeconfig",
        "--context",
        "--namespace",
        "--operator",
        "--operator-server-name",
    ),
    "Read files": ("--recording", "--log", "--facts"),
    "Read a Prometheus": (
        *("--prometheus", "--last", "--until", "--cluster", "--cluster-label", "--job", "--match"),
        "--explain-queries",
    ),
    "Read the watcher, or scrape the operator": ("--sidecar", "--scrape", "--for", "--interval"),
    "Connection and login, for any URL": ("--header", "--bearer-token-file", "--ca-file", "--insecure", "--use-proxy"),
    "Login, for a Prometheus only": (
        *("--user", "--password-file", "--token-command", "--tenant", "--client-cert", "--client-key"),
        "--sigv4-region",
    ),
    "State what the data does not show": ("--version", "--args", "--profile"),
}


class SectionedCommand(click.Command):
    """A command whose help has the flags of each of its `sections` under that title; other options come last."""

    def __init__(self, *args: Any, sections: Mapping[str, Sequence[str]], **settings: Any) -> None:
        super().__init__(*args, **settings)
        self._sections = sections

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the options, section by section."""
        rows = {
            param.opts[0]: row
            for param in self.get_params(ctx)
            if isinstance(param, click.Option) and (row := param.get_help_record(ctx))
        }
        listed = {title: [rows.pop(flag) for flag in flags] for title, flags in self._sections.items()}
        for title, section in {**listed, "Other options": list(rows.values())}.items():
            with formatter.section(title):
                formatter.write_dl(section)
