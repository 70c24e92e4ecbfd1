import json

import pytest

from advisor.cli import main


@pytest.fixture
def analyse(tmp_path, capsys):
    def run(text, *options):
        (tmp_path / "paste.txt").write_text(text)
        with pytest.raises(SystemExit) as ended:
            main(["analyze", str(tmp_path / "paste.txt"), "--output", "json", *options])
        assert ended.value.code == 0
        return json.loads(capsys.readouterr().out)

    return run
