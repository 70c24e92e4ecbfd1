"""Run the program in its own process, as a user does."""

import sys
from typing import Final

from fakes.paths import ROOT

COMMAND: Final = (sys.executable, "-c", "from advisor.cli import main; main()")
EXAMPLE: Final = ROOT / "advisor" / "examples" / "saturated-one-worker"
