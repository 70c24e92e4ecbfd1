"""A second injection, with other options than the first."""

from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from advisor.errors import InputFormatError
from advisor.manifests.inject.injection import inject, remove
from advisor.manifests.inject.options import LOGIN_VOLUME, Options
from tests.messages import Mentions

PLAIN = Options(image="advisor:1")
WITH_LOGIN = replace(PLAIN, login_secret="watcher")


@pytest.fixture
def manifests(data: Path) -> str:
    return (data / "inject" / "kustomize-install.yaml").read_text(encoding="utf-8")


def edit_login_volume(text: str, source: dict[str, object]) -> str:
    """Give the login's volume another source, as somebody might with an editor."""
    documents = list(yaml.safe_load_all(text))
    (deployment,) = (document for document in documents if document and document["kind"] == "Deployment")
    (volume,) = (found for found in deployment["spec"]["template"]["spec"]["volumes"] if found["name"] == LOGIN_VOLUME)
    del volume["secret"]
    volume.update(source)
    return yaml.safe_dump_all(documents)


@pytest.mark.parametrize("secret", ["watcher", "watcher/bearer"])
def test_new_image_keeps_the_login_and_says_so(manifests: str, secret: str) -> None:
    earlier = inject(manifests, replace(PLAIN, login_secret=secret))
    upgraded = inject(earlier.text, Options(image="advisor:2"))
    assert upgraded.text == earlier.text.replace("advisor:1", "advisor:2")
    assert Mentions(f"the Secret {secret} as") in [change.what for change in upgraded.changes]
    assert upgraded.warnings == ()


def test_another_secret_replaces_the_login(manifests: str) -> None:
    other = replace(PLAIN, login_secret="other")
    assert inject(inject(manifests, WITH_LOGIN).text, other).text == inject(manifests, other).text


def test_removal_drops_the_login(manifests: str) -> None:
    removed = remove(inject(manifests, WITH_LOGIN).text, PLAIN)
    assert "login" not in inject(removed.text, PLAIN).text


def test_login_from_all_keys_of_a_secret_is_kept(manifests: str) -> None:
    edited = edit_login_volume(inject(manifests, WITH_LOGIN).text, {"secret": {"secretName": "whole"}})
    assert Mentions("the Secret whole as") in [change.what for change in inject(edited, PLAIN).changes]


@pytest.mark.parametrize(
    "source",
    [{"csi": {"driver": "vault"}}, {"secret": {"secretName": "watcher", "items": [{"key": "a", "path": "b"}]}}],
    ids=["no Secret", "no file token"],
)
def test_login_that_cannot_be_kept_is_an_error(manifests: str, source: dict[str, object]) -> None:
    edited = edit_login_volume(inject(manifests, WITH_LOGIN).text, source)
    with pytest.raises(InputFormatError) as raised:
        inject(edited, PLAIN)
    assert str(raised.value) == Mentions("login that cannot be kept ... --login-secret ... --remove")


def test_warning_names_lost_arguments_without_their_values(manifests: str) -> None:
    earlier = inject(manifests, replace(PLAIN, memory="1Gi", arguments=("--keys=777", "--cpu-budget=1")))
    (warning,) = inject(earlier.text, replace(PLAIN, arguments=("--cpu-budget=2",))).warnings
    assert warning == Mentions("no longer has --memory-limit, --keys. ... repeat the options")
    assert "777" not in warning
