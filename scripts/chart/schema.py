"""Makes the JSON Schema of the chart's values."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from msgspec import inspect

from advisor.service.configuration.keys import ALL_KEYS, SECTIONS, SettingKey
from scripts.chart.commented import Value
from scripts.rules import ALERTS

Shape = dict[str, Any]
BOOLEAN: Final[Shape] = {"type": "boolean"}
TEXT: Final[Shape] = {"type": "string"}
TEXT_MAP: Final[Shape] = {"type": "object", "additionalProperties": {"type": "string"}}
"""Labels and annotations."""
ANY_MAP: Final[Shape] = {"type": "object"}
"""Objects that Kubernetes or Prometheus Operator validates."""
NOT_IN_VALUES: Final = ("enabled",)
"""Top-level keys that the chart does not use itself: parent charts disable it with ``enabled``."""
_PARTIAL: Final = frozenset({"config", "resources", "strategy"})
"""Mappings in which a missing key means "not set", and not "the default"."""


def section(**properties: Shape) -> Shape:
    """Return the schema of a mapping with exactly these keys."""
    return {"type": "object", "additionalProperties": False, "properties": properties}


def text(pattern: str) -> Shape:
    """Return the schema of a string with a pattern."""
    return {"type": "string", "pattern": pattern}


def choice(*values: str) -> Shape:
    """Return the schema of an enumeration."""
    return {"type": "string", "enum": list(values)}


def array(items: Shape, **rules: object) -> Shape:
    """Return the schema of a list."""
    return {"type": "array", "items": items, **rules}


def count(least: int, most: int) -> Shape:
    """Return the schema of an integer."""
    return {"type": "integer", "minimum": least, "maximum": most}


def number(most: float) -> Shape:
    """Return the schema of a number above zero."""
    return {"type": "number", "exclusiveMinimum": 0, "maximum": most}


TEXTS: Final = array(TEXT)
MAPS: Final = array({"type": "object"})
NAME: Final = text(r"^([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?)?$")
"""Name of an object, or empty."""
NAMES: Final = array(text(r"^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$"))
HOSTS: Final = array(text(r"^(\*\.)?[A-Za-z0-9.:_-]+$"))
PORT: Final = count(1, 65535)
NODE_PORT: Final = count(0, 65535)
URL: Final = text(r"^(https?://[^\s/?#]+[^\s?#]*)?$")
DURATION: Final = text(r"^([0-9]+(\.[0-9]+)?(ms|s|m|h|d|w))+$")
"""Duration in the form of the product's options."""
PROMETHEUS_DURATION: Final = text(r"^([0-9]+(ms|s|m|h|d|w|y))*$")
"""Duration in the form of Prometheus, or empty."""
QUANTITY: Final = text(r"^\+?([0-9]+\.?[0-9]*|\.[0-9]+)([numkMGTPE]|[KMGTPE]i|[eE][+-]?[0-9]+)?$")
"""Any quantity of Kubernetes that is not negative."""
CPU_CORES: Final = number(1024)
_AMOUNTS: Final[Shape] = {
    "type": "object",
    "additionalProperties": {"anyOf": [QUANTITY, {"type": "number", "minimum": 0}]},
}
RESOURCES: Final = section(limits=_AMOUNTS, requests=_AMOUNTS, claims=MAPS)
PROBE: Final = section(
    initialDelaySeconds=count(0, 86400),
    periodSeconds=count(1, 86400),
    timeoutSeconds=count(1, 86400),
    failureThreshold=count(1, 100_000),
    successThreshold=count(1, 100_000),
)
STRATEGY: Final = section(type=choice("Recreate", "RollingUpdate"), rollingUpdate=ANY_MAP)


_LISTEN_AT: Final = text(r"^[0-9A-Fa-f.:]+$")
_SERVICE: Final = section(
    type=choice("ClusterIP", "NodePort", "LoadBalancer"),
    port=PORT,
    nodePort=NODE_PORT,
    loadBalancerSourceRanges=TEXTS,
    ipFamilyPolicy=choice("", "SingleStack", "PreferDualStack", "RequireDualStack"),
    annotations=TEXT_MAP,
    labels=TEXT_MAP,
)
_POD: Final[Mapping[str, Shape]] = {
    "serviceAccount": section(create=BOOLEAN, name=NAME, automount=BOOLEAN, annotations=TEXT_MAP),
    "podDisruptionBudget": section(enabled=BOOLEAN),
    "strategy": STRATEGY,
    "resources": RESOURCES,
    "livenessProbe": PROBE,
    "readinessProbe": PROBE,
    "startupProbe": PROBE,
    "terminationGracePeriodSeconds": count(0, 3600),
    "revisionHistoryLimit": count(0, 1000),
    "labels": TEXT_MAP,
    "annotations": TEXT_MAP,
    "podLabels": TEXT_MAP,
    "podAnnotations": TEXT_MAP,
    "nodeSelector": TEXT_MAP,
    "tolerations": MAPS,
    "affinity": ANY_MAP,
    "topologySpreadConstraints": MAPS,
    "priorityClassName": NAME,
    "runtimeClassName": NAME,
    "schedulerName": NAME,
    "hostAliases": MAPS,
    "dnsPolicy": choice("", "ClusterFirst", "ClusterFirstWithHostNet", "Default", "None"),
    "dnsConfig": ANY_MAP,
    "extraArgs": array(text("^-")),
    "extraEnv": MAPS,
    "extraEnvFrom": MAPS,
    "extraVolumes": MAPS,
    "extraVolumeMounts": MAPS,
    "extraContainers": MAPS,
    "initContainers": MAPS,
}
"""Values that both Deployments have."""
_SECRET: Final = section(existingSecret=NAME, key=TEXT)
_SEVERITIES: Final = array(choice("critical", "warning", "info"), minItems=1, uniqueItems=True)
SWITCH: Final[Shape] = {"enum": [True, False, "auto"]}
"""A boolean, or "auto" to derive it from other values."""
_PATH: Final[Shape] = {"anyOf": [TEXT, section(path=TEXT, pathType=TEXT)]}
_HOST: Final[Shape] = {
    "anyOf": [HOSTS["items"], {**section(host=HOSTS["items"], paths=array(_PATH)), "required": ["host"]}]
}
"""A host name, or a map of host and paths as in charts from ``helm create``."""
_INGRESS: Final[Mapping[str, Shape]] = {
    "enabled": BOOLEAN,
    "className": NAME,
    "hosts": array(_HOST),
    "tls": MAPS,
    "annotations": TEXT_MAP,
    "labels": TEXT_MAP,
}
_PERSISTENCE: Final[Mapping[str, Shape]] = {
    "enabled": BOOLEAN,
    "existingClaim": NAME,
    "storageClass": text(r"^(-|[a-z0-9]([-a-z0-9.]*[a-z0-9])?)?$"),
    "accessModes": array(choice("ReadWriteOnce", "ReadWriteOncePod", "ReadWriteMany"), minItems=1, uniqueItems=True),
    "size": QUANTITY,
    "annotations": TEXT_MAP,
    "labels": TEXT_MAP,
    "emptyDirSizeLimit": QUANTITY,
}
_MONITOR: Final[Mapping[str, Shape]] = {
    "enabled": BOOLEAN,
    "namespace": NAME,
    "releaseLabel": TEXT,
    "labels": TEXT_MAP,
    "additionalLabels": TEXT_MAP,
    "annotations": TEXT_MAP,
    "interval": PROMETHEUS_DURATION,
    "scrapeTimeout": PROMETHEUS_DURATION,
    "scheme": choice("http", "https"),
    "tlsConfig": ANY_MAP,
    "authorization": ANY_MAP,
    "relabelings": MAPS,
    "metricRelabelings": MAPS,
    "honorLabels": BOOLEAN,
    "jobLabel": TEXT,
    "sampleLimit": count(0, 10**9),
    "labelLimit": count(0, 10**6),
}
_MATCHER_TEXT: Final = text(r'^[^"\\\n]+$')
"""Text for a quoted string in PromQL."""
_READ_RULE: Final = section(
    apiGroups=TEXTS,
    resources=array({"type": "string", "not": {"enum": ["secrets", "*"]}}, minItems=1),
    resourceNames=TEXTS,
    verbs=array(choice("get", "list", "watch"), minItems=1),
)
"""Extra RBAC rules: read access only, and none to Secrets."""


def schema(values: list[Value]) -> Shape:
    """Return the whole schema, with descriptions from the comments. It requires no key; see `find_defaults`."""
    # A copy, since schemas of values are shared.
    whole: Shape = _ordered(section(**_top()))
    for value in values:
        if value.comment:
            _at(whole, value.path)["description"] = value.comment
    head = {"$schema": "http://json-schema.org/draft-07/schema#", "title": "Values of the chart kuberay-advisor"}
    return {**head, **_ordered(whole)}


def find_defaults(values: list[Value]) -> dict[str, Any]:
    """Return what the templates use in place of missing keys.

    `helm upgrade --reuse-values` replaces ``values.yaml`` with that of the installed release, which lacks each newer
    key. Helm also removes a key that the user sets to null. Mappings such as ``resources`` are empty here, so that
    null still removes an entry from them.
    """
    top_values = {value.path[0]: value.value for value in values if len(value.path) == 1}
    return _find_section_defaults(section(**_top()), top_values)


def _find_section_defaults(shape: Shape, values: Mapping[str, Any]) -> dict[str, Any]:
    defaults = {}
    for key, value in values.items():
        inner = shape["properties"][key]
        if not isinstance(value, dict):
            defaults[key] = value
        elif "properties" in inner and key not in _PARTIAL:
            defaults[key] = _find_section_defaults(inner, value)
        else:
            defaults[key] = {}
    return defaults


def _at(whole: Shape, path: tuple[str, ...]) -> Shape:
    """Return the schema of a key."""
    place = whole
    for key in path:
        place = place["properties"][key]
    return place


def _ordered(shape: Any) -> Any:
    """Copy a schema, with the description first."""
    if isinstance(shape, list):
        return [_ordered(item) for item in shape]
    if not isinstance(shape, dict):
        return shape
    head = {"description": shape["description"]} if isinstance(shape.get("description"), str) else {}
    return {key: _ordered(value) for key, value in {**head, **shape}.items()}


def _top() -> dict[str, Shape]:
    return {
        "enabled": BOOLEAN,
        "nameOverride": NAME,
        "fullnameOverride": NAME,
        "namespaceOverride": NAME,
        "commonLabels": TEXT_MAP,
        "commonAnnotations": TEXT_MAP,
        # Shared with other charts, whose keys are not known here.
        "global": {"type": "object", "properties": {"imageRegistry": TEXT, "imagePullSecrets": NAMES}},
        "image": section(
            registry=text(r"^[A-Za-z0-9.:/_-]*$"),
            repository=text(r"^[a-z0-9]+([._/-]+[a-z0-9]+)*$"),
            tag=text(r"^([A-Za-z0-9_][A-Za-z0-9._-]{0,127})?$"),
            digest=text(r"^(sha256:[a-f0-9]{64})?$"),
            pullPolicy=choice("Always", "IfNotPresent", "Never"),
        ),
        "imagePullSecrets": NAMES,
        "operator": _operator(),
        "serve": _serve(),
        "watcher": _watcher(),
        "sidecar": section(
            enabled=BOOLEAN,
            port=PORT,
            service=section(annotations=TEXT_MAP, labels=TEXT_MAP),
            rbac=section(create=BOOLEAN),
        ),
        "rbac": section(
            create=BOOLEAN,
            clusterWide=BOOLEAN,
            useExistingRole=text("^[A-Za-z0-9:._-]*$"),
            extraRules=array(_READ_RULE),
            annotations=TEXT_MAP,
        ),
        "podSecurityContext": ANY_MAP,
        "securityContext": ANY_MAP,
        "openshift": BOOLEAN,
        "tmpSizeLimit": QUANTITY,
        "nativeHistograms": choice("auto", "always", "never"),
        "ingress": section(**_INGRESS, ingressClassName=NAME),
        "persistence": section(
            **_PERSISTENCE,
            storageClassName=_PERSISTENCE["storageClass"],
            accessMode=_PERSISTENCE["accessModes"]["items"],
        ),
        "monitoring": section(
            kubePrometheusStack=TEXT, platform=choice("", "openshift", "google"), operatorMonitor=SWITCH
        ),
        "serviceMonitor": section(**{**_MONITOR, "enabled": SWITCH}, bearerTokenFile=TEXT, targetLabels=TEXTS),
        "podMonitor": section(**_MONITOR, podTargetLabels=TEXTS),
        "prometheusRule": _rules(),
        "dashboards": section(
            enabled=SWITCH,
            namespace=NAME,
            label={"type": "string", "minLength": 1},
            labelValue=TEXT,
            folderAnnotation={"type": "string", "minLength": 1},
            folder=TEXT,
            labels=TEXT_MAP,
            annotations=TEXT_MAP,
        ),
        "networkPolicy": _policy(),
        "tests": section(enabled=BOOLEAN),
        "extraManifests": array({"type": ["object", "string"]}),
    }


def _operator() -> Shape:
    return section(
        namespace=NAME,
        name=text(r"^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"),
        title={"type": "string", "maxLength": 200},
        selectorLabels=TEXT_MAP,
        metricsPortName=text(r"^[a-z0-9]([-a-z0-9]{0,13}[a-z0-9])?$"),
        serviceAccountName=text(r"^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$"),
        metricsServicePortName=NAME,
        secureMetrics=section(
            enabled=BOOLEAN,
            serverName=text("^[A-Za-z0-9.:-]*$"),
            ca=section(existingConfigMap=NAME, key=TEXT),
            monitorToken=_SECRET,
        ),
        metricsUrl=URL,
        watchNamespaces=NAMES,
        cpuLimit=CPU_CORES,
        version=text(r"^(v?[0-9]+\.[0-9]+.*)?$"),
        args=TEXT,
    )


def _serve() -> Shape:
    return section(
        enabled=BOOLEAN,
        replicas=count(0, 1),
        port=PORT,
        listenAddress=_LISTEN_AT,
        allowedHosts=HOSTS,
        pathPrefix=text(r"^(/[A-Za-z0-9_-]+)*$"),
        readFromSidecar=BOOLEAN,
        sidecarInterval=DURATION,
        config=section(**dict(_tables())),
        prometheus=section(
            url=URL,
            mode=choice("fleet", "operator"),
            name={"type": "string", "minLength": 1, "maxLength": 200},
            **dict.fromkeys(("tenant", "cluster", "namespace", "job"), TEXT),
            matchers=TEXTS,
            last=text(rf"^$|{DURATION['pattern']}"),
            bearerToken=_SECRET,
            basicAuth=section(user=TEXT, existingSecret=NAME, key=TEXT),
            ca=section(existingConfigMap=NAME, key=TEXT),
            clientCertificate=section(existingSecret=NAME),
            extra=ANY_MAP,
        ),
        login=section(
            existingSecret=NAME,
            key=TEXT,
            proxyHeader=text(r"^[!#$%&'*+.^_`|~0-9A-Za-z-]*$"),
            proxyTrusted=array(text(r"^[0-9A-Fa-f.:]+(/[0-9]{1,3})?$")),
        ),
        notify=section(slack=_SECRET, webhook=_SECRET, useProxy=BOOLEAN, severities=_SEVERITIES, cooldown=DURATION),
        persistence=section(**_PERSISTENCE),
        service=_SERVICE,
        ingress=section(**_INGRESS),
        httpRoute=section(
            enabled=BOOLEAN, parentRefs=MAPS, hostnames=HOSTS, filters=MAPS, annotations=TEXT_MAP, labels=TEXT_MAP
        ),
        **_POD,
    )


def _watcher() -> Shape:
    return section(
        enabled=BOOLEAN,
        replicas=count(0, 1),
        port=PORT,
        listenAddress=_LISTEN_AT,
        login=_SECRET,
        log=section(enabled=BOOLEAN),
        watch=section(enabled=BOOLEAN),
        rayLogs=section(enabled=BOOLEAN),
        apiServerMetrics=section(enabled=BOOLEAN),
        webhookConfigurations=section(enabled=BOOLEAN),
        scrapeInterval=DURATION,
        qps=number(10_000),
        burst=count(1, 10_000),
        keys=count(0, 200),
        maxSeries=count(50, 100_000),
        cpuBudget=number(64),
        memoryLimit=count(32, 65_536),
        service=_SERVICE,
        **_POD,
    )


def _rules() -> Shape:
    alert = section(enabled=BOOLEAN, severity=text(r"^\S+$"), **{"for": PROMETHEUS_DURATION})
    return section(
        enabled=SWITCH,
        set=choice("auto", "essential", "all"),
        namespace=NAME,
        releaseLabel=TEXT,
        labels=TEXT_MAP,
        additionalLabels=TEXT_MAP,
        annotations=TEXT_MAP,
        interval=text(r"^([0-9]+(ms|s|m|h|d|w|y))+$"),
        keepFiring=BOOLEAN,
        operatorJob=_MATCHER_TEXT,
        operatorContainer=_MATCHER_TEXT,
        advisorJob=text(r'^[^"\\\n]*$'),
        runbooks=text(r"^(https?://\S+)?$"),
        disabledAlerts=array(choice(*sorted(ALERTS)), uniqueItems=True),
        alerts=section(**dict.fromkeys(sorted(ALERTS), alert)),
        alertLabels=TEXT_MAP,
        extraGroups=MAPS,
    )


def _policy() -> Shape:
    ports = array(PORT, minItems=1)
    return section(
        enabled=BOOLEAN,
        serveFrom=MAPS,
        watcherFrom=MAPS,
        egress=section(
            enabled=BOOLEAN,
            dnsTo=MAPS,
            apiServerPorts=ports,
            apiServerTo=MAPS,
            prometheusTo=MAPS,
            prometheusPorts=array(PORT),
            serveExtra=MAPS,
            watcherExtra=MAPS,
        ),
    )


def _tables() -> Iterator[tuple[str, Shape]]:
    """Yield the schemas of the tables in the service's configuration file."""
    for name in SECTIONS:
        keys = [key for key in ALL_KEYS if key.section == name]
        yield name, section(**{key.name.partition(".")[2]: _setting(key) for key in keys})
    yield "defaults", section(prometheus=ANY_MAP, scrape=ANY_MAP, sidecar=ANY_MAP)
    entry = section(
        name={"type": "string", "minLength": 1, "maxLength": 200},
        **dict.fromkeys(("prometheus", "scrape", "sidecar", "fleet"), ANY_MAP),
        version=TEXT,
        args={"type": ["string", "array"], "items": TEXT},
    )
    yield "operators", array({**entry, "required": ["name"]})


def _setting(key: SettingKey) -> Shape:
    """Return the schema of a setting by unit and type. The service checks its bounds."""
    about = {"description": key.about}
    if key.name == "notify.severities":
        return {**_SEVERITIES, **about}
    if key.unit == "_seconds":
        return {**DURATION, **about}
    match inspect.type_info(key.annotation or type(key.default)):
        case inspect.VarTupleType():
            shape = TEXTS
        case inspect.BoolType():
            shape = BOOLEAN
        case inspect.IntType():
            shape = {"type": "integer"}
        case inspect.UnionType(types=(inspect.IntType(), inspect.NoneType())):
            shape = _number_or_text("integer")
        case inspect.FloatType() | inspect.UnionType(types=(inspect.FloatType(), inspect.NoneType())):
            shape = _number_or_text("number")
        case _:
            shape = TEXT
    return {**shape, **about}


def _number_or_text(kind: str) -> Shape:
    """Return the schema of a number that may be a string, which the service reads too.

    Helm's --set makes a string of 0.5, and earlier charts took a number without a default only as a string.
    """
    return {"type": [kind, "string"], "pattern": r"^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?|inf)$"}
