"""Reading very large pastes. ``python -m benchmarks.paste [MEGABYTES]``."""

import itertools
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

from advisor.sources.pastes.reader import PasteReader

MEGABYTES = 50.0
_POD = "c{0}-workers-worker-x7k2p"
_FORMS = {
    "rows": f"team-a   {_POD}   0/1   ImagePullBackOff   0   12m\n",
    "Events": f"2m   Warning   FailedScheduling   pod/{_POD}   0/3 nodes are available: 3 Insufficient cpu.\n",
    "YAML": f"---\nkind: Pod\nmetadata:\n  name: {_POD}\nspec:\n  args:\n" + "  - --a-flag=value\n" * 200,
    "unknown text": "Epoch {0}: the loss went down, and all is well with the training of the model\n",
}


def main() -> None:
    """Print the time for each form."""
    size = (float(sys.argv[1]) if len(sys.argv) > 1 else MEGABYTES) * 1e6
    with TemporaryDirectory() as folder:
        path = Path(folder) / "paste.txt"
        for name, part in _FORMS.items():
            with path.open("w") as file:
                file.write(_FORMS["rows"].format(0))
                file.writelines(map(part.format, itertools.islice(itertools.count(), int(size / len(part)))))
            begin, reader = time.process_time(), PasteReader()
            reader.read(path)
            reader.finish()
            print(f"{name:14}{time.process_time() - begin:6.1f} s")


if __name__ == "__main__":
    main()
