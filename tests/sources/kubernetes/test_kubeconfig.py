"""Kubeconfigs with several files and exec plugins, against a server on loopback."""

import json
import os
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import pytest

from advisor.errors import InputFormatError, InputNotFoundError
from advisor.sources.kubernetes.api import kubeconfig
from advisor.sources.kubernetes.api.client import ClientSettings, connect
from advisor.sources.kubernetes.api.kubeconfig import list_files, load_access, merge_files
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.kinds import KINDS, Selection
from fakes.kubernetes.api_server import TOKEN, ApiServer, served
from tests.sources.kubernetes.kubeconfigs import write, write_context, write_plugin

CLUSTERS: Final = Selection(KINDS["RayCluster"])


@pytest.fixture
def address() -> Iterator[str]:
    with served(ApiServer()) as address:
        yield address


def connect_and_list(**settings: Any) -> None:
    client = connect(ClientSettings(qps=-1.0, **settings), threading.Event())
    try:
        client.list_page(CLUSTERS)
    finally:
        client.close()


class TestSeveralFiles:
    def test_cluster_user_and_context_may_come_from_separate_files(
        self, address: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        (tmp_path / "b").mkdir()
        (tmp_path / "b" / "token").write_text(TOKEN, encoding="utf-8")
        files = [
            write(tmp_path / "a" / "config", clusters={"c": {"server": address}}),
            tmp_path / "missing",
            write(tmp_path / "b" / "config", users={"u": {"tokenFile": "token"}}),
            write(tmp_path / "config", contexts={"x": {"cluster": "c", "user": "u"}}, current="x"),
        ]
        monkeypatch.setenv("KUBECONFIG", os.pathsep.join(map(str, files)) + os.pathsep)
        connect_and_list()

    def test_the_first_file_wins(self, tmp_path: Path) -> None:
        first = write(tmp_path / "1", users={"u": {"token": "a"}}, contexts={"x": {"cluster": "c"}})
        second = write(tmp_path / "2", users={"u": {"username": "b"}, "v": {"token": "v"}}, current="x")
        third = write(tmp_path / "3", contexts={"x": {"cluster": "d"}}, current="y")
        merged = merge_files([first, second, third])
        assert {user["name"]: user["user"] for user in merged["users"]} == {"u": {"token": "a"}, "v": {"token": "v"}}
        assert merged["contexts"] == [{"name": "x", "context": {"cluster": "c"}}]
        assert merged["current-context"] == "x"

    def test_relative_paths_resolve_against_their_own_file(
        self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.chdir(tmp_path)
        users = {
            "cert": {"client-certificate": "../u.crt", "client-key": "/abs/u.key"},
            "near": {"exec": {"command": "./plugin"}},
            "path": {"exec": {"command": "plugin"}},
        }
        write(tmp_path / "a" / "config", clusters={"c": {"certificate-authority": "ca.crt"}}, users=users)
        merged = merge_files([Path("a/config")])
        found = {user["name"]: user["user"] for user in merged["users"]}
        assert merged["clusters"][0]["cluster"]["certificate-authority"] == str(tmp_path / "a" / "ca.crt")
        assert Path(found["cert"]["client-certificate"]).resolve() == tmp_path / "u.crt"
        assert found["cert"]["client-key"] == "/abs/u.key"
        assert found["near"]["exec"]["command"] == str(tmp_path / "a" / "plugin")
        assert found["path"]["exec"]["command"] == "plugin"

    def test_all_missing_files_are_named(self, tmp_path: Path) -> None:
        with pytest.raises(InputNotFoundError, match=r"one.*two") as caught:
            merge_files([tmp_path / "one", tmp_path / "two"])
        assert "--kubeconfig" in caught.value.hint

    def test_broken_file_is_named(self, tmp_path: Path) -> None:
        (tmp_path / "broken").write_text("users: [{}]", encoding="utf-8")
        with pytest.raises(InputFormatError, match="broken: cannot be used"):
            merge_files([write(tmp_path / "whole"), tmp_path / "broken"])

    def test_empty_kubeconfig_variable_uses_the_default_path(self) -> None:
        assert list_files({"KUBECONFIG": ""}) == [Path("~/.kube/config").expanduser()]


class TestExecPlugin:
    @pytest.mark.parametrize("version", ["v1", "v1beta1"])
    def test_exec_plugin_gets_api_version_and_cluster_info(self, address: str, tmp_path: Path, version: str) -> None:
        version = f"client.authentication.k8s.io/{version}"
        write_plugin(tmp_path / "plugin")
        plugin = {
            "apiVersion": version,
            "command": "./plugin",
            "args": [version],
            "env": None,
            "interactiveMode": "IfAvailable",
            "provideClusterInfo": True,
        }
        cluster = {"server": address, "tls-server-name": "api"}
        config = write(
            tmp_path / "config",
            clusters={"c": cluster},
            users={"u": {"exec": plugin}},
            contexts={"x": {"cluster": "c", "user": "u"}},
            current="other",
        )
        connect_and_list(kubeconfig=config, context="x")
        assert json.loads((tmp_path / "plugin.info").read_text(encoding="utf-8")) == {
            "apiVersion": version,
            "kind": "ExecCredential",
            "spec": {"interactive": False, "cluster": cluster},
        }

    @pytest.mark.parametrize(
        ("script", "message"),
        [
            ("#!/bin/sh\necho 'log in first' >&2; exit 1\n", "log in first"),
            ("#!/bin/sh\necho '{\"status\": {}}'\n", "returned no token"),
            ("#!/bin/sh\necho hello\n", "returned no token"),
        ],
    )
    def test_exec_plugin_failure_is_in_the_error(self, address: str, tmp_path: Path, script: str, message: str) -> None:
        write_plugin(tmp_path / "plugin", script)
        config = write(
            tmp_path / "config",
            clusters={"c": {"server": address}},
            users={"u": {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": "./plugin"}}},
            contexts={"x": {"cluster": "c", "user": "u"}},
            current="x",
        )
        with pytest.raises(KubeError, match=message):
            connect_and_list(kubeconfig=config)


def test_context_without_user_sends_no_credentials(address: str, tmp_path: Path) -> None:
    """As with `kubectl proxy`; this server refuses such a request."""
    config = write(
        tmp_path / "config", clusters={"c": {"server": address}}, contexts={"x": {"cluster": "c"}}, current="x"
    )
    with pytest.raises(KubeError, match="401"):
        connect_and_list(kubeconfig=config)


class TestServiceAccount:
    @pytest.fixture
    def environ(self, tmp_path, monkeypatch):
        (tmp_path / "token").write_text(TOKEN)
        (tmp_path / "namespace").write_text("ray-system\n")
        monkeypatch.setattr(kubeconfig, "SERVICE_ACCOUNT_FOLDER", tmp_path)
        return {
            "KUBERNETES_SERVICE_HOST": "::1",
            "KUBERNETES_SERVICE_PORT": "9",
            "KUBECONFIG": str(tmp_path / "config"),
        }

    @pytest.mark.parametrize("has_empty_file", [False, True])
    def test_service_account_is_used_without_current_context(self, environ, tmp_path, has_empty_file):
        if has_empty_file:
            (tmp_path / "config").touch()
        access = load_access(None, "", environ)
        assert (access.cluster.server, access.namespace) == ("https://[::1]:9", "ray-system")
        assert access.cluster.certificate_authority == str(tmp_path / "ca.crt")
        assert access.user.token_file == str(tmp_path / "token")

    def test_kubeconfig_takes_precedence(self, environ, tmp_path):
        write_context(tmp_path / "config")
        assert load_access(None, "", environ).cluster.server == "https://127.0.0.1:9"

    def test_service_account_does_not_replace_broken_or_requested_context(self, environ, tmp_path):
        with pytest.raises(InputNotFoundError):
            load_access(None, "staging", environ)
        write(tmp_path / "config", contexts={"x": {"cluster": "gone"}}, current="x")
        with pytest.raises(InputNotFoundError, match="cluster 'gone' not found"):
            load_access(None, "", environ)


@pytest.mark.parametrize(
    ("cluster", "user", "named"),
    [
        ({}, {"auth-provider": {"name": "gcp"}}, "auth-provider gcp"),
        ({}, {"auth-provider": {"name": "oidc", "config": {"refresh-token": "r"}}}, "auth-provider oidc"),
        ({}, {"as-groups": ["admins"]}, "as-groups"),
        ({}, {"token": "t", "username": "u"}, "token and username"),
        ({}, {"tokenFile": "missing"}, "tokenFile"),
        ({}, {"token": "SECRET\nSECRET"}, "line break"),
        ({}, {"client-certificate-data": "YQ==", "client-key-data": "YQ=="}, "client certificate"),
        ({}, {"client-certificate-data": "YQ==", "client-key": "missing"}, "client-key"),
        ({}, {"exec": {"command": "p", "apiVersion": "v9"}}, "apiVersion v9"),
        ({}, {"exec": {"command": "p", "apiVersion": "v9", "interactiveMode": "Often"}}, "interactiveMode"),
        ({"proxy-url": "socks4://user:SECRET@127.0.0.1:9"}, {}, "proxy-url"),
        ({"server": "ftp://127.0.0.1:9"}, {}, "server"),
        ({"server": ""}, {}, "server"),
        ({"certificate-authority-data": "YQ=="}, {}, "certificate-authority"),
        ({"certificate-authority-data": "Y"}, {}, "certificate-authority-data"),
        ({"certificate-authority": "ca", "insecure-skip-tls-verify": True}, {}, "insecure-skip-tls-verify"),
    ],
)
def test_unusable_key_is_refused_by_name(tmp_path, cluster, user, named):
    with pytest.raises(InputFormatError) as refused:
        connect_and_list(kubeconfig=write_context(tmp_path / "config", cluster, user))
    assert named in refused.value.message
    assert "SECRET" not in str(refused.value)


def test_unknown_key_is_named_in_warning(address, tmp_path, caplog):
    plugin = {"command": "unused", "apiVersion": "unused", "timeout": 3}
    cluster = {"server": address, "tls-servername": "api"}
    connect_and_list(kubeconfig=write_context(tmp_path / "config", cluster, {"token": TOKEN, "exec": plugin}))
    assert "cluster.tls-servername, user.exec.timeout" in caplog.text


def test_syntax_error_does_not_quote_token(tmp_path):
    (tmp_path / "config").write_text("users:\n- user: {token: SECRET: x: [}\n")
    with pytest.raises(InputFormatError, match="line 2") as refused:
        merge_files([tmp_path / "config"])
    assert "SECRET" not in str(refused.value)


@pytest.mark.parametrize("text", ['{\n\t"current-context": "2026-01-01"\n}', "current-context: 2026-01-01"])
def test_tabs_in_json_and_dates_in_yaml_are_read_as_in_go(tmp_path, text):
    (tmp_path / "config").write_text(text)
    assert merge_files([tmp_path / "config"])["current-context"] == "2026-01-01"
