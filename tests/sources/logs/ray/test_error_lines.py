"""The lines that state a log's error, and what is masked in them."""

import string

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sources.logs.ray.error_lines import find_error, shorten_message
from advisor.sources.logs.ray.log_lines import MAX_QUOTED_CHARACTERS, parse_lines

TRACEBACK = 'Traceback (most recent call last):\n  File "/app/main.py", line 3, in <module>\n'
STARTED = "2026-12-26 11:49:08,045\tSUCC scripts.py:1099 -- \x1b[32mRay runtime started.\x1b[39m\n"
HINT = "2026-12-26 11:49:08,047\tINFO scripts.py:1173 -- If connection to the dashboard fails, check your firewall\n"
CHECK = (
    "[2024-05-02 10:00:00,001 C 7 7] (gcs_server) redis_context.cc:73:  Check failed: _s.ok() Bad status: RedisError\n"
)
NO_DASHBOARD = "2026-12-26 11:49:01,000\tERROR services.py:1 -- Failed to start the dashboard\n"
MISMATCH = (
    "RuntimeError: Version mismatch: The cluster was started with:\n    Ray: 2.9.0\n    Python: 3.8.18\n"
    "This process on node 10.0.0.1 was started with:\n    Ray: 2.44.1\n    Python: 3.9.1\n"
)


def quote(text, **options):
    return [line.text for line in find_error(parse_lines(text.split("\n")), **options)]


@pytest.mark.parametrize(
    ("name", "start"),
    [
        ("driver", "ZeroDivisionError: division by zero"),
        ("port", "ValueError: Ray component worker_ports is trying to use a port number 10005"),
        ("raylet-killed", "Some Ray subprocesses exited unexpectedly: raylet [exit code=-9]"),
        ("redis", "3 attempts to connect have all failed."),
        ("resources", "`--resources={a:1}` is not a valid JSON string"),
        ("store", "ValueError: After taking into account object store"),
        ("submit", "ConnectionError: Failed to connect to Ray at address"),
    ],
)
@pytest.mark.parametrize("prefix", ["", "2026-12-26T13:15:43.068123456Z ", "ray-head ", "    "])
def test_real_logs_give_one_line(shared, name, start, prefix):
    lines = (shared / "files" / "ray" / f"{name}.log").read_text().split("\n")
    (line,) = quote("\n".join(prefix + line for line in lines), has_failed=True)
    assert line.startswith(start)


@pytest.mark.parametrize(
    ("log", "expected"),
    [
        (f"{TRACEBACK}    raise ValueError(\nValueError: too small", ["ValueError: too small"]),
        (f"{TRACEBACK}    raise Stop(\napp.Stop: enough", ["app.Stop: enough"]),
        (f"{TRACEBACK}    call()\nsocket.gaierror: [Errno -2] unknown", ["socket.gaierror: [Errno -2] unknown"]),
        (
            f"{CHECK}*** StackTrace Information ***\n/ray/gcs_server(+0x1) ray::RayLog::~RayLog()\n",
            ["Check failed: _s.ok() Bad status: RedisError"],
        ),
        (
            f"{CHECK}{TRACEBACK}RuntimeError: Failed to start GCS.",
            ["Check failed: _s.ok() Bad status: RedisError", "RuntimeError: Failed to start GCS."],
        ),
        (MISMATCH, [" ".join(MISMATCH.split())]),
        (f"KeyError: 'a'\nException ignored in: <function close>\n{TRACEBACK}TypeError: late", ["KeyError: 'a'"]),
        (
            f"{NO_DASHBOARD}{TRACEBACK}OSError: no port\n{STARTED}",
            ["Failed to start the dashboard", "OSError: no port"],
        ),
        ('{"severity":"ERROR","source_type":"GCS","message":"The node\\nis gone"}', ["The node is gone"]),
        (f"gcs_server.out:{CHECK}", ["Check failed: _s.ok() Bad status: RedisError"]),
        ("ERROR 2025-04-20 13:53:52,475 controller 616 -- Replica failed", ["Replica failed"]),
        ("exec /bin/bash: exec format error", ["exec /bin/bash: exec format error"]),
        ("loading\nerror: cannot open config\nbye", ["error: cannot open config"]),
        (f"{TRACEBACK}OSError: try again\n{STARTED}{HINT}", []),
        (f"/bin/bash: line 1: ulimit: open files: cannot modify limit: Operation not permitted\n{HINT}", []),
        ("main.py:3: UserWarning: old\nDeprecationWarning: older", []),
        ("unable to retrieve container logs for containerd://272f", []),
    ],
)
def test_error_is_quoted_without_its_stack(log, expected):
    assert quote(log, has_failed=True) == expected


def test_any_error_line_counts_only_if_the_container_has_failed():
    log = "2026-12-26 11:49:08,047\tERROR agent.py:1 -- Could not export metrics"
    assert (quote(log), quote(log, has_failed=True)) == ([], ["Could not export metrics"])


def test_status_message_keeps_its_first_line_and_the_error():
    first = "Job entrypoint command failed with exit code 1, last available logs (truncated to 20,000 chars):"
    assert shorten_message(f"{first}\nepoch 1\n{TRACEBACK}KeyError: 'x'\n") == f"{first}\nKeyError: 'x'"
    assert shorten_message(f"{first}\n1\n2\n3\n4\n") == f"{first}\n3\n4"
    assert shorten_message("Job failed.") == "Job failed."


SECRET_FORMS = (
    *("https://me:{}@host/simple", "git+https://{}@host/a.git", "redis://:{}@redis:6379", "--redis-password={}"),
    *("--redis-password {}", "['--token', '{}']", "REDIS_PASSWORD={}", '"password": "{}"', "password: {}"),
    *("{{'HF_TOKEN': '{}'}}", "AWS_SECRET_ACCESS_KEY={}", "Authorization: Bearer {}", "api_key = '{}'", "token: {}"),
    *("https://a/b?X-Amz-Signature={}&c=d", "https://a/b?sv=1&sig={}", "hf_{}", "eyJ{0}.{0}.{0}", r"\"token\":\"{}\""),
)


@given(st.sampled_from(SECRET_FORMS), st.text(string.ascii_letters + string.digits, min_size=16, max_size=40))
def test_secrets_are_masked(form, secret):
    (line,) = quote(f"ValueError: cannot use {form.format(secret)} here")
    assert secret not in line
    assert line.startswith("ValueError: cannot use ")
    assert line.endswith(" here")


def test_end_of_a_long_line_is_masked_by_its_beginning():
    line = f"env_vars: {{'A': '{'a' * 5000}', 'B': 'KeyError: b', 'C': 'hunter2'}}"
    assert [parsed.text for parsed in parse_lines([line])] == ["env_vars: {'A': '***', 'B': '***', 'C': '***'}"]


@given(
    st.lists(
        st.sampled_from([*TRACEBACK.split("\n"), CHECK, "OSError: " + "x " * 900, "ERROR: \x1b[2J\x07"]) | st.text()
    )
)
def test_quotes_are_few_short_and_without_control_characters(lines):
    quoted = find_error(parse_lines(lines), has_failed=True)
    assert len(quoted) <= 3
    assert all(len(line.text) <= MAX_QUOTED_CHARACTERS and min(line.text) >= " " for line in quoted)
