"""Programs taken from PATH or conda-forge instead of being built."""

import re
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Final

_VERSION: Final = re.compile(r"v(\d+)\.(\d+)\.\d+")


@dataclass(frozen=True, slots=True)
class Prebuilt:
    """A conda-forge package, pinned by the digest of its Linux x86-64 file.

    Elsewhere micromamba finds no such file, and the program is built.
    """

    package: str
    version: str
    sha256: str

    def fetch(self, program: str, folder: Path) -> str:
        """Copy the program into a folder.

        Returns:
            Its source, or "" if it is unavailable.
        """
        target = folder / program
        # A wrapper, such as that of a version manager, does not work as a copy: the copy has to report its version.
        if (found := shutil.which(program)) and self._is_accepted(Path(shutil.copy(found, target))):
            return found
        if (micromamba := shutil.which("micromamba")) and self._install(micromamba, target):
            return f"conda-forge, release {self.version}"
        target.unlink(missing_ok=True)
        return ""

    def _is_accepted(self, program: Path) -> bool:
        """Whether the major version matches and the minor is not older."""
        try:
            done = subprocess.run([program, "version", "--short"], capture_output=True, text=True, check=False)
        except OSError:
            return False
        match, pinned = _VERSION.match(done.stdout), self.version.split(".")
        return match is not None and match[1] == pinned[0] and int(match[2]) >= int(pinned[1])

    def _install(self, micromamba: str, target: Path) -> bool:
        with tempfile.TemporaryDirectory() as folder:
            prefix = Path(folder) / "environment"
            package = f"{self.package}[version={self.version},sha256={self.sha256}]"
            channel = ("--override-channels", "--channel", "conda-forge")
            command = [
                micromamba,
                "create",
                "--yes",
                "--quiet",
                "--no-deps",
                "--prefix",
                str(prefix),
                *channel,
                package,
            ]
            done = subprocess.run(command, capture_output=True, check=False)
            program = prefix / "bin" / target.name
            if done.returncode or not program.exists():
                return False
            shutil.copy(program, target)
            return True
