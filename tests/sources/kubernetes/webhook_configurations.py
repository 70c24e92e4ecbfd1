"""Webhook configurations for the fake API server."""

import json

from advisor.sources.kubernetes.webhooks import MUTATING, VALIDATING

POD_RULE = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}
NAME = "policy.example.com"


def serve_list(api, path, *items):
    api.proxied[path] = lambda: json.dumps({"metadata": {}, "items": items}).encode()


def install_webhook(api, **fields):
    """Serve one validating webhook for Pods, which fails open after 3 s unless the fields differ."""
    webhook = {"name": NAME, "rules": [POD_RULE], "failurePolicy": "Ignore", "timeoutSeconds": 3}
    webhook["clientConfig"] = {"url": "https://hidden.invalid/", "caBundle": "hidden"}
    serve_list(api, MUTATING.path())
    serve_list(api, VALIDATING.path(), {"metadata": {"name": "policy"}, "webhooks": [webhook | fields]})
