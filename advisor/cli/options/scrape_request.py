"""The specification of a scrape, built from the options; imported only if they are used."""

from pathlib import Path
from typing import Any

import click

from advisor.sources.fleet_file import scrape_plan
from advisor.sources.metrics.scraping import distinguish_endpoints
from advisor.sources.net.endpoint import Endpoint, ScrapeAccess, ScrapeFailedError
from advisor.sources.net.http_url import suggest_url
from advisor.sources.specs import ScrapeSpec


def make_request(*, urls: tuple[str, ...], seconds: float | None, interval: float | None, **shared: Any) -> ScrapeSpec:
    """Build the specification from the option values."""
    try:
        distinguish_endpoints([_endpoint(url) for url in urls])
    except ValueError as error:
        raise click.UsageError(f"--scrape: {error}.") from None
    times = {name: f"{value:.15g}s" for name, value in (("duration", seconds), ("interval", interval)) if value}
    spec = ScrapeSpec(urls=urls, **check_access(**shared) | times)
    try:
        scrape_plan(spec)
    except ValueError as error:
        raise click.UsageError(f"--for and --interval: {error}.") from None
    return spec


def check_access(
    *,
    headers: tuple[str, ...],
    bearer_token_file: Path | None,
    ca_file: Path | None,
    insecure: bool,
    use_proxy: bool = False,
) -> dict[str, Any]:
    """Check the options for credentials, and return them as fields of a specification."""
    try:
        parsed = dict(map(ScrapeAccess.header, headers))
        ScrapeAccess(parsed, bearer_token_file).all_headers()
    except ValueError as error:
        raise click.UsageError(f"--header: {error}.") from None
    except ScrapeFailedError as error:
        raise click.UsageError(f"--bearer-token-file: {error}.") from None
    files = {"bearer_token_file": bearer_token_file, "ca_file": ca_file}
    switches = {"insecure": insecure, "use_proxy": use_proxy}
    return {"headers": parsed} | switches | {name: str(path) for name, path in files.items() if path}


def _endpoint(url: str) -> Endpoint:
    try:
        return Endpoint.parse(url)
    except ValueError as error:
        meant = suggest_url(url)
        raise ValueError(f"{url}: {error}{meant and '; '}{meant}") from None
