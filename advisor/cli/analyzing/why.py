"""The command ``why``: what does a Ray object wait for?"""

from functools import partial
from pathlib import Path

import click

from advisor.cli.options.option_types import output_option


@click.command()
@click.argument("words", metavar="[KIND/NAME]", nargs=-1)
@click.option("--namespace", "-n", metavar="NAME", help="The namespace of the Ray objects.  [default: the context's]")
@click.option(
    "--kubeconfig",
    type=click.Path(dir_okay=False, path_type=Path),
    metavar="FILE",
    help="Instead of $KUBECONFIG and ~/.kube/config.",
)
@click.option("--context", metavar="NAME", help="A context of the kubeconfig.  [default: the current one]")
@output_option("Format of the answer.", "text", "json", "markdown")
def why(
    *, words: tuple[str, ...], namespace: str | None, kubeconfig: Path | None, context: str | None, output: str
) -> None:
    """Say why a RayJob, RayService or RayCluster is not ready, or where the time of its start went.

    Name one, such as rayjob/train. Without a name it lists all in the namespace that are not ready. It only reads,
    and only in that namespace.
    """
    from advisor.cli.output import show_result
    from advisor.report.documents.chain import make_chain_document
    from advisor.sources.kubernetes.api.client import ClientSettings
    from advisor.sources.kubernetes.chain_reader import ChainQuery, read_chains

    if len(words) > 1 and (words[2:] or "/" in "".join(words)):
        raise click.UsageError("Name one object, or none for all that are not ready.")
    query = ChainQuery.parse("/".join(words), namespace or "")
    report = read_chains(ClientSettings(kubeconfig=kubeconfig, context=context or ""), query)
    show_result(report, output, partial(make_chain_document, is_named=bool(query.name)))
