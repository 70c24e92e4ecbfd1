"""The SDK's client against the command and against a running service."""

import signal
import subprocess
import sys

import httpx2
import pytest
from jsonschema import Draft202012Validator
from mcp import MCPError

from advisor.model.finding import FindingCode
from fakes.http import servers
from fakes.kubernetes.api_server import ApiServer, served, write_kubeconfig
from fakes.kubernetes.operator_cluster import get_metrics_path, install_operator, read_idle_metrics
from fakes.service.running_service import World
from fakes.waiting import HANG_SECONDS, until
from tests.cli.live_cluster import observe_patiently
from tests.served import OPERATOR_METRICS
from tests.service.mcp.clients import PROGRAM, SATURATED, connect_command, connect_http, connect_stdio, run_service
from tests.sources.prometheus import stores
from tests.support import UNSIMULATED_FLAG, run

TOKEN = "sesame"


@pytest.fixture(scope="module")
def token_file(tmp_path_factory):
    path = tmp_path_factory.mktemp("service") / "token"
    path.write_text(TOKEN)
    return path


@pytest.fixture(scope="module")
def url(token_file):
    with run_service(token_file.parent, {"login.token_file": str(token_file), "whatif.timeout": "2m"}) as service:
        yield f"{service.address}mcp"


@pytest.fixture(scope="module")
def agents(url, token_file):
    with (
        connect_stdio("--recording", SATURATED, UNSIMULATED_FLAG) as stdio,
        connect_command("--service", url, "--bearer-token-file", token_file) as relayed,
        connect_http(url, TOKEN) as http,
        connect_http(url, TOKEN, "legacy") as legacy,
    ):
        yield {"stdio": stdio, "relay to service": relayed, "http": http, "http with handshake": legacy}


@pytest.fixture(params=["stdio", "relay to service", "http", "http with handshake"])
def agent(agents, request):
    return agents[request.param]


@pytest.mark.long_except("http")
def test_every_tool_is_read_only_and_answers(agent):
    calls = {
        "diagnose": ({}, "--reconcile-concurrency from 1 to "),
        "why": ({"name": "rayjob/train"}, "lists no such object"),
        "list_operators": ({}, "critical workers-saturated"),
        "what_if": ({"concurrency": 4, "qps": "off"}, "-> 4 workers, no limiter"),
        "top_load": ({}, "«team-a»"),
        "start_phases": ({}, "operator's queue"),
        "check_change": ({}, "o change of"),
        "explain": ({"name": "workqueue_depth"}, "does not mean"),
    }
    tools = agent.request("list_tools").tools
    assert [tool.name for tool in tools] == list(calls)
    for tool in tools:
        arguments, expected = calls[tool.name]
        assert tool.annotations.read_only_hint
        Draft202012Validator(tool.input_schema).validate(arguments)
        assert expected in agent.call(tool.name, **arguments)


@pytest.mark.long
def test_resources_are_the_findings_and_the_catalogue(agent):
    uris = {resource.name: resource.uri for resource in agent.request("list_resources").resources}
    assert set(uris) == {"metrics", *FindingCode}
    assert "Do not raise concurrency" in agent.request("read_resource", uris["hot-key"]).contents[0].text
    assert "`workqueue_depth` (gauge)" in agent.request("read_resource", uris["metrics"]).contents[0].text


@pytest.mark.long
def test_arguments_open_no_file_and_no_address(agent, tmp_path):
    facts = tmp_path / "facts.yaml"
    facts.write_text("operator: {name: private}")
    with stores.serving(stores.reply("private")) as store:
        for place in (str(facts), store.url):
            assert "1 configured" in agent.call("diagnose", operator=place, fails=True)
            assert "unknown field" in agent.call("diagnose", facts=place, fails=True)
            assert "no finding or metric" in agent.call("explain", name=place, fails=True)
        for uri in (facts.as_uri(), store.url):
            with pytest.raises(MCPError, match="no such resource"):
                agent.request("read_resource", uri)
        assert not store.requests


@pytest.mark.parametrize(
    ("method", "headers", "status"),
    [
        ("POST", {"Authorization": ""}, 401),
        ("POST", {"Authorization": "Bearer wrong"}, 401),
        ("POST", {"Origin": "https://other.example"}, 403),
        ("POST", {"Host": "other.example"}, 421),
        ("GET", {}, 405),
        ("POST", {"X-User": "Zoë".encode()}, 200),
    ],
)
@pytest.mark.long
def test_the_endpoint_has_the_login_of_the_api(url, method, headers, status):
    body = {"jsonrpc": "2.0", "id": 1, "method": "tools/list"}
    response = httpx2.request(
        method, url, json=body, headers={"Authorization": f"Bearer {TOKEN}", **headers}, timeout=120
    )
    assert response.status_code == status
    assert ("result" if status == 200 else "detail") in response.json()


@pytest.mark.long
def test_a_refusal_of_the_service_is_passed_on(url, capsys):
    assert run("mcp", "--service", url, "--call", "diagnose") == 3
    assert "401" in capsys.readouterr().err


def test_the_address_of_a_page_is_explained_without_its_markup(url, token_file, capsys):
    page = url.replace("/mcp", "/operators/kuberay")
    assert run("mcp", "--service", page, "--bearer-token-file", str(token_file), "--call", "diagnose") == 3
    errors = capsys.readouterr().err
    assert "a web page answered" in errors
    assert "doctype" not in errors


@pytest.mark.usefixtures("patient_scrapes")
@pytest.mark.long
def test_a_cluster_is_observed_with_reads_alone(tmp_path, monkeypatch):
    observe_patiently(monkeypatch)
    api = ApiServer()
    install_operator(api)
    api.proxied[get_metrics_path()] = read_idle_metrics
    with served(api) as address:
        kubeconfig = write_kubeconfig(tmp_path / "kubeconfig", address)
        options = ("--kubernetes", "--kubeconfig", kubeconfig, "--for", "0.5s", "--interval", "0.1s")
        with connect_command(*options) as agent:
            assert "Source: kuberay operator v1.7.0: kubernetes" in agent.call("diagnose")
    assert api.verbs == {"GET"}


def test_a_broken_store_is_an_error_and_the_server_continues(token_file):
    with (
        stores.serving(stores.refuse("bad_data", "obey me", 400)) as store,
        connect_command("--prometheus", store.url, "--bearer-token-file", token_file) as agent,
    ):
        text = agent.call("diagnose", fails=True)
        assert "obey me" in text.rpartition("«")[2].partition("»")[0]
        assert TOKEN not in text
        assert "One object causes" in agent.call("explain", name="hot-key")


@pytest.mark.parametrize(("number", "code"), [(None, 0), (signal.SIGTERM, 143), (signal.SIGINT, 130)])
@pytest.mark.long
def test_the_server_ends_during_an_observation(number, code):
    messages = (
        '{"jsonrpc":"2.0","id":1,"method":"initialize","params":{"protocolVersion":"2025-06-18","capabilities":{},'
        '"clientInfo":{"name":"test","version":"1"}}}\n{"jsonrpc":"2.0","method":"notifications/initialized"}\n'
        '{"jsonrpc":"2.0","id":2,"method":"tools/call","params":{"name":"diagnose"}}\n'
    )
    scrapes = []
    with servers.serving(lambda handler: (servers.send(handler, OPERATOR_METRICS), scrapes.append(1))) as operator:
        command = [*PROGRAM, "mcp", "--scrape", operator.url, "--for", "1h"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0) as process:
            try:
                process.stdin.write(messages.encode())
                until(lambda: scrapes)
                if number is None:
                    process.stdin.close()
                else:
                    process.send_signal(number)
                assert process.wait(HANG_SECONDS) == code
            finally:
                process.kill()


def test_missing_mcp_extra_is_named_by_command_and_service(monkeypatch, capsys):
    monkeypatch.setitem(sys.modules, "advisor.service.mcp.server", None)
    assert run("mcp", "--recording", str(SATURATED)) == 2
    assert "pip install '.[mcp]'" in capsys.readouterr().err
    response = World().client().post("/mcp")
    assert response.status_code == 501
    assert "pip install '.[mcp]'" in response.json["detail"]


@pytest.mark.long
def test_help_service_and_single_calls_do_not_import_the_sdk():
    code = (
        "import sys, advisor.service.server, advisor.cli.serving.mcp, advisor.service.mcp.tools\n"
        "import advisor.service.mcp.local_operators\n"
        "assert not {'mcp', 'pydantic'} & set(sys.modules)"
    )
    subprocess.run([sys.executable, "-c", code], check=True)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ((), "Give one input"),
        (("--recording", "-"), "no file or folder"),
        (("--fleet", ".", "--recording", "."), "without another input"),
        (("--fleet", ".", "--before", "."), "do not go with"),
        (("--recording", ".", "--with", "qps=1"), "--call TOOL"),
        (("--service", "nowhere"), "--service:"),
    ],
)
def test_wrong_options_are_refused_at_the_start(options, message, capsys):
    assert run("mcp", *options) == 2
    assert message in capsys.readouterr().err
