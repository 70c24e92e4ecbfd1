"""Checks the service's JSON answers against its OpenAPI description, and reads its metrics."""

import json
from typing import Any

import jsonschema
from prometheus_client.parser import text_string_to_metric_families

from advisor.service.web.api import read_openapi
from fakes.service.running_service import World

DESCRIPTION: dict[str, Any] = json.loads(read_openapi())


def assert_matches_schema(path: str, body: object) -> None:
    """Validate a response body against the OpenAPI schema of its path."""
    content = DESCRIPTION["paths"][path]["get"]["responses"]["200"]["content"]["application/json"]["schema"]
    jsonschema.validate(body, {**content, "components": DESCRIPTION["components"]})


def read_metrics(world: World) -> dict[tuple[str, ...], float]:
    """Return the ``/metrics`` samples, keyed by name and sorted label values."""
    text = world.client().get("/metrics").text
    return {
        (sample.name, *sorted(sample.labels.values())): sample.value
        for family in text_string_to_metric_families(text)
        for sample in family.samples
    }
