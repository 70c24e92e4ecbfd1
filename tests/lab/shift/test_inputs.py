"""The raw inputs of a shift."""

from lab.shift import inputs


def test_rotated_log_is_kept_whole_and_in_order(tmp_path):
    folder, log = tmp_path / "inputs", tmp_path / "operator.file.log"
    folder.mkdir()
    for name in (inputs.WATCHES, inputs.SCRAPES, inputs.SERVER_SCRAPES):
        (folder / name).touch()
    log.write_text("first\n")
    (folder / inputs.LOG).hardlink_to(log)
    for minute, line in ((10, "second\n"), (30, "third\n")):
        log.rename(tmp_path / f"operator.file-2026-12-29T03-{minute}-00.000.log")
        log.write_text(line)
    inputs.compress(folder, log)
    assert [line.text for line in inputs.read_log(folder)] == [b"first", b"second", b"third"]
