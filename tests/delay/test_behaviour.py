"""What follows from the operator's release, flags and environment."""

from advisor.delay.steps.behaviour import SWITCHES, Behaviour
from advisor.model.inputs.source_data import Setup
from tests.delay.tables import cases


@cases(
    ("version", "traits"),
    {
        "0.0": ("0.0.1", (True, False, True, False)),
        "1.2": ("1.2.2", (True, False, True, False)),
        "1.3": ("1.3.0", (True, True, False, False)),
        "1.4": ("1.4.2", (True, True, False, False)),
        "1.5": ("1.5.0", (False, True, False, False)),
        "1.6": ("1.6.0", (True, True, False, False)),
        "1.7": ("1.7.9", (True, True, False, False)),
        "1.8": ("1.8.0", (True, True, True, True)),
        "2.0": ("2.0.0", (True, True, True, True)),
        "no release": ("nightly", (None, None, None, None)),
        "unknown": (None, (None, None, None, None)),
    },
)
def test_release_has_the_traits_of_the_latest_change_before_it(version, traits):
    found = Behaviour.from_setup(Setup(version=version))
    assert (found.replaces_job_head, found.acknowledges_updates) == traits[:2]
    assert (found.resumes_without_field, found.deletes_selecting_jobs) == traits[2:]


@cases(("switches", "fields"), {"defaults": (SWITCHES, (False, False, True)), "unknown": (None, (None, None, None))})
def test_only_the_redis_clean_up_is_on_by_default(switches, fields):
    found = Behaviour.from_setup(Setup(switches=switches))
    assert (found.deletes_surplus, found.deletes_finished_jobs, found.cleans_up_redis) == fields


@cases(
    ("args", "configuration", "namespaces"),
    {
        "no flag": ((), None, set()),
        "list": (("--watch-namespace=a,b-1,",), None, {"a", "b-1"}),
        "variable": (("--watch-namespace=$(NAMESPACE)",), None, None),
        "unread file": (("--watch-namespace=a", "--config=/c.yaml"), None, None),
        "read file": (("--watch-namespace=a", "--config=/c.yaml"), {}, set()),
    },
)
def test_watched_namespaces_are_known_from_a_plain_flag_or_a_read_file(args, configuration, namespaces):
    assert Behaviour.from_setup(Setup(args=args, configuration=configuration)).namespaces == namespaces
