"""The command ``check``: does each link of the installation work?"""

from pathlib import Path

import click

from advisor.cli.entry import FOUND
from advisor.cli.options.option_types import output_option


@click.command()
@click.option("--namespace", "-n", metavar="NAME", default="", help="The operator's namespace, if there are several.")
@click.option("--operator", metavar="NAME", default="", help="The operator's Deployment, if it is not recognised.")
@click.option("--release", metavar="NAME", default="", help="The advisor's Helm release, if there are several.")
@click.option("--image-registry", metavar="HOST", default="", help="The image's registry, for the helm install line.")
@click.option(
    "--kubeconfig",
    type=click.Path(dir_okay=False, path_type=Path),
    metavar="FILE",
    help="Instead of $KUBECONFIG and ~/.kube/config.",
)
@click.option("--context", metavar="NAME", default="", help="A context of the kubeconfig.  [default: the current one]")
@output_option("Format of the result.", "text", "json", "markdown")
def check(
    *,
    namespace: str,
    operator: str,
    release: str,
    image_registry: str,
    kubeconfig: Path | None,
    context: str,
    output: str,
) -> int:
    """Check the installation in a cluster, from the operator to alerts and dashboards.

    Each link gets a line, and a fix if it is broken. Before an installation, it prints the helm install line for this
    cluster. It only reads; what your user may not read is "not checked". The exit code is 1 if a check fails.
    """
    from advisor.analysis.installation.checking import CheckRequest, check_installation
    from advisor.cli.output import show_result
    from advisor.model.results.checks import Outcome
    from advisor.report.documents.checks import make_check_document
    from advisor.sources.kubernetes.api.client import ClientSettings

    client = ClientSettings(kubeconfig=kubeconfig, context=context)
    report = check_installation(CheckRequest(client, namespace, operator, release, image_registry))
    show_result(report, output, make_check_document)
    return FOUND if report.count(Outcome.FAILED) else 0
