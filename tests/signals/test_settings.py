import pytest

from advisor.knowledge.profiles import GENERIC, get_profile
from advisor.knowledge.versions import VERSIONS, latest
from advisor.model.inputs.settings import Setting, Settings, SettingSource
from advisor.model.inputs.source_data import Setup
from advisor.signals.settings import get_argument, resolve_settings
from tests.messages import Mentions

ARGUMENT, DEFAULT, UNKNOWN = SettingSource.ARGUMENT, SettingSource.VERSION_DEFAULT, SettingSource.UNKNOWN


def settings(version: str | None = None, *args: str, workers: float | None = None) -> Settings:
    return resolve_settings(Setup(version=version, args=args), workers=workers, cpu_limit=None, memory_limit=None)


class TestArgument:
    @pytest.mark.parametrize(
        ("args", "value"),
        [
            (("--qps=50",), "50"),
            (("-qps=50",), "50"),
            (("--qps", "50"), "50"),
            (("--qps=-1",), "-1"),
            (("--qps", "-1"), "-1"),
            (("--qps=",), ""),
            (("--qps=1", "--burst=2", "--qps=3"), "3"),
            (("--qps=1", "--qps", "3"), "3"),
            (("--qps",), None),
            (("--qps-extra=50", "qps=50", "50"), None),
            ((), None),
        ],
    )
    def test_argument_is_read_in_all_flag_forms_and_last_wins(self, args: tuple[str, ...], value: str | None) -> None:
        assert get_argument(args, "qps") == value


class TestConcurrency:
    def test_concurrency_metric_wins_over_the_argument(self) -> None:
        assert settings("1.7.0", "--reconcile-concurrency=10", workers=1.0).concurrency == Setting(
            1.0, SettingSource.METRIC, "controller_runtime_max_concurrent_reconciles"
        )

    def test_concurrency_falls_back_to_the_argument(self) -> None:
        assert settings(None, "--reconcile-concurrency", "10").concurrency == Setting(
            10.0, ARGUMENT, "--reconcile-concurrency"
        )

    def test_concurrency_is_unknown_without_metric_or_argument(self) -> None:
        assert settings("1.7.0").concurrency == Setting(None, UNKNOWN, Mentions("series ... argument"))


class TestClientLimits:
    @pytest.mark.parametrize(
        ("version", "args", "qps", "burst"),
        [
            # Given: the argument applies if the version has the flags or is unknown.
            (
                "1.7.0",
                ("--qps=50", "--burst=60"),
                Setting(50.0, ARGUMENT, "--qps"),
                Setting(60.0, ARGUMENT, "--burst"),
            ),
            (None, ("--qps=50", "--burst=60"), Setting(50.0, ARGUMENT, "--qps"), Setting(60.0, ARGUMENT, "--burst")),
            # Zero is client-go's own default.
            (
                "1.7.0",
                ("--qps=0", "--burst=0"),
                Setting(5.0, ARGUMENT, "--qps=0, which is client-go's default"),
                Setting(10.0, ARGUMENT, "--burst=0, which is client-go's default"),
            ),
            # Not given: the version's default, but only if the arguments are known to leave it out.
            (
                "v1.7.0",
                ("--enable-leader-election",),
                Setting(100.0, DEFAULT, "default of KubeRay 1.7"),
                Setting(200.0, DEFAULT, "default of KubeRay 1.7"),
            ),
            # Releases without the flags have their own default, whatever the arguments say.
            (
                "1.4.0",
                (),
                Setting(-1.0, DEFAULT, "default of KubeRay 1.4"),
                Setting(0.0, DEFAULT, "default of KubeRay 1.4"),
            ),
            (
                "1.3.2",
                ("--qps=500",),
                Setting(20.0, DEFAULT, "default of KubeRay 1.3"),
                Setting(30.0, DEFAULT, "default of KubeRay 1.3"),
            ),
        ],
    )
    def test_qps_and_burst_follow_version_and_arguments(
        self, version: str | None, args: tuple[str, ...], qps: Setting, burst: Setting
    ) -> None:
        found = settings(version, *args)
        assert (found.qps, found.burst) == (qps, burst)

    @pytest.mark.parametrize(
        ("version", "args"),
        [("1.7.0", ()), (None, ()), ("0.6", ("--x",)), (None, ("--x",)), (None, ("--qps=fast",))],
    )
    def test_qps_is_unknown_without_version_or_arguments(self, version: str | None, args: tuple[str, ...]) -> None:
        lack = Mentions(f"--qps ... {'version' if args else 'arguments'} ... not known")
        assert settings(version, *args).qps == Setting(None, UNKNOWN, lack)

    @pytest.mark.parametrize(
        ("args", "qps"),
        [
            (
                ("/manager", "--enable-metrics=true", "", "--qps=300"),
                Setting(100.0, DEFAULT, Mentions("--qps is ignored")),
            ),
            (("--enable-metrics", "true", "--qps=300"), Setting(100.0, DEFAULT, Mentions("--qps is ignored"))),
            (("/manager", "--qps=50", "", "--qps=300"), Setting(50.0, ARGUMENT, "--qps")),
            (("/manager", "--watch-namespace", "", "--qps=300"), Setting(300.0, ARGUMENT, "--qps")),
            (("/sbin/tini", "--", "/manager", "--qps=300"), Setting(300.0, ARGUMENT, "--qps")),
        ],
    )
    def test_qps_counts_only_where_the_operator_reads_it(self, args: tuple[str, ...], qps: Setting) -> None:
        assert settings("1.7.0", *args).qps == qps

    @pytest.mark.parametrize("value", ["nan", "inf", "-inf"])
    def test_non_finite_qps_falls_back_to_the_default(self, value: str) -> None:
        assert settings("1.7.0", f"--qps={value}").qps == Setting(100.0, DEFAULT, "default of KubeRay 1.7")

    @pytest.mark.parametrize("args", [("--config=/etc/c.yaml",), ("--config", "/etc/c.yaml", "--qps=50")])
    def test_config_file_makes_qps_and_burst_unknown(self, args: tuple[str, ...]) -> None:
        found = settings("1.7.0", *args)
        hidden = Setting(None, UNKNOWN, "the operator reads a configuration file that is not in the input")
        assert (found.qps, found.burst) == (hidden, hidden)


class TestLimiterOff:
    @pytest.mark.parametrize(
        ("version", "args", "off"),
        [
            ("1.7.0", ("--qps=-1",), True),
            ("1.4.2", (), True),
            ("1.7.0", ("--qps=100",), False),
            ("1.7.0", (), False),
            ("1.3.0", (), False),
        ],
    )
    def test_limiter_is_off_only_for_negative_qps(self, version: str, args: tuple[str, ...], off: bool) -> None:
        assert settings(version, *args).limiter_off is off


def test_limits_come_from_kube_state_metrics() -> None:
    found = resolve_settings(Setup(version="1.7.0"), workers=None, cpu_limit=0.5, memory_limit=None)
    assert found.version == "1.7.0"
    assert found.cpu_limit_cores == Setting(0.5, SettingSource.METRIC, "kube_pod_container_resource_limits")
    assert found.memory_limit_bytes == Setting(None, UNKNOWN, "no kube_pod_container_resource_limits")
    assert (found.cpu_limit_cores.known, found.memory_limit_bytes.known) == (True, False)


class TestVersionFromSeries:
    def test_single_compatible_release_is_inferred(self) -> None:
        found = resolve_settings(Setup(), exposed=(latest(),), workers=None, cpu_limit=None, memory_limit=None)
        assert (found.version, found.version_inferred) == (latest().series, True)

    @pytest.mark.parametrize("tag", ["feeaf72", "our-build", "operator@sha256:0a1b"])
    def test_custom_tag_uses_the_release_inferred_from_metrics(self, tag: str) -> None:
        setup = Setup(version=tag, args=("--enable-metrics=true",))
        found = resolve_settings(setup, exposed=VERSIONS[-2:], workers=None, cpu_limit=None, memory_limit=None)
        assert (found.version, found.version_inferred, found.qps.value) == ("1.7+", True, 100.0)
        found = resolve_settings(setup, exposed=VERSIONS[:3], workers=None, cpu_limit=None, memory_limit=None)
        assert (found.version, found.version_inferred, found.qps.value) == (tag, False, None)

    def test_several_compatible_releases_infer_no_version(self) -> None:
        found = resolve_settings(Setup(), exposed=VERSIONS[-3:-1], workers=None, cpu_limit=None, memory_limit=None)
        assert (found.version, found.version_inferred) == (None, False)

    def test_a_stated_version_wins(self) -> None:
        found = resolve_settings(
            Setup(version="1.6.1"), exposed=(latest(),), workers=None, cpu_limit=None, memory_limit=None
        )
        assert (found.version, found.version_inferred) == ("1.6.1", False)

    @pytest.mark.parametrize(
        ("version", "args", "qps"),
        [("1.7.0", (), -1.0), ("1.7.0", ("--qps=50",), 50.0), ("1.6.1", (), None), (None, (), None)],
    )
    def test_a_silent_limiter_is_off(self, version: str | None, args: tuple[str, ...], qps: float | None) -> None:
        """The limiter's histogram is registered with the durations, so no sample means no limiter."""
        found = resolve_settings(
            Setup(version=version, args=args), limiter_silent=True, workers=None, cpu_limit=None, memory_limit=None
        )
        assert found.qps.value == qps


class TestOtherOperators:
    """The operator's profile defines its flags and their defaults."""

    @pytest.mark.parametrize(
        ("args", "value", "source", "detail"),
        [
            (("--qps=33",), 33.0, ARGUMENT, "--qps"),
            (("--qps", "0"), 5.0, ARGUMENT, "--qps=0, which is client-go's default"),
            (("--other",), 20.0, DEFAULT, "default of Argo Workflows: argoproj/argo-workflows"),
            ((), None, UNKNOWN, "--qps is in no"),
        ],
    )
    def test_profile_flag_or_its_default_gives_qps(
        self, args: tuple[str, ...], value: float | None, source: SettingSource, detail: str
    ) -> None:
        profile = get_profile("argo-workflows")
        assert profile is not None
        setup = Setup(version="3.6.0", args=args)
        found = resolve_settings(setup, profile=profile, workers=None, cpu_limit=None, memory_limit=None)
        assert (found.qps.value, found.qps.source) == (value, source)
        assert found.qps.detail.startswith(detail)
        assert (found.version, found.is_kuberay) == (None, False)

    def test_generic_profile_assumes_no_flags(self) -> None:
        setup = Setup(version="1.7.0", args=("--qps=33", "--reconcile-concurrency=4"))
        found = resolve_settings(setup, profile=GENERIC, workers=None, cpu_limit=None, memory_limit=None)
        assert [setting.known for setting in (found.qps, found.burst, found.concurrency)] == [False] * 3
        assert found.qps.detail == Mentions("qps ... no flag ... controller-runtime")
