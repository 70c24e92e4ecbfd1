"""The texts of a checkout, each read once."""

import posixpath
import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Final

from advisor.errors import InputError
from advisor.manifests.settings.yaml_file import YamlFile

MAX_SEARCHED_FILES: Final = 200
"""Limit for each folder, in a search for files that refer to another file."""
REPOSITORY_DEPTH: Final = 8
"""Folders between a file and the root of its repository, to which Argo CD's and Flux's paths are relative."""
_MAX_SEARCHED_ENTRIES: Final = 50_000
_FOREIGN: Final = re.compile(r"\.(?!github$).*|node_modules|site-packages")
"""Folders with what tools have fetched."""


@dataclass(slots=True)
class TextFile:
    """A file that is not YAML, with all changes."""

    name: str
    text: str


class Files:
    """Opens files by path; the same path gives the same object, so that changes add up.

    ``read_text`` returns the text of a path, None if it is not a file. ``list_folder`` returns the names in a folder.
    With the absolute ``working_folder``, a path that leaves it and comes back is the same file, too.
    """

    def __init__(
        self,
        read_text: Callable[[str], str | None],
        list_folder: Callable[[str], Iterable[str]],
        working_folder: str = "",
    ) -> None:
        self._read_text, self._list_folder, self._working_folder = read_text, list_folder, working_folder
        self._originals: dict[str, str | None] = {}
        self._yaml_files: dict[str, YamlFile] = {}
        self._text_files: dict[str, TextFile] = {}
        self._searches: dict[tuple[str, tuple[str, ...], tuple[str, ...]], list[str]] = {}

    @property
    def changed_texts(self) -> dict[str, str]:
        """The new text of each changed file."""
        opened = [(name, file.text) for files in (self._yaml_files, self._text_files) for name, file in files.items()]
        return {name: text for name, text in opened if text != (self._originals[name] or "")}

    def normalise(self, path: str) -> str:
        """Return the shortest form of a path."""
        if self._working_folder and path.startswith(".."):
            return posixpath.relpath(posixpath.join(self._working_folder, path), self._working_folder)
        return posixpath.normpath(path)

    def matches(self, path: str, pattern: str) -> bool:
        """Whether a path fits a pattern with wildcards."""
        return fnmatchcase(
            *(posixpath.normpath(posixpath.join(self._working_folder, text)) for text in (path, pattern))
        )

    def read(self, path: str) -> str | None:
        """Return a file's text before any change; None if there is no such file."""
        name = self.normalise(path)
        if name not in self._originals:
            self._originals[name] = self._read_text(name)
        return self._originals[name]

    def open_yaml(self, path: str) -> YamlFile | None:
        """Return a YAML file; None if there is no such file."""
        return None if self.read(path) is None else self.open_or_create_yaml(path)

    def open_or_create_yaml(self, path: str) -> YamlFile:
        """Return a YAML file, which is empty if it does not exist yet."""
        name = self.normalise(path)
        if name not in self._yaml_files:
            self._yaml_files[name] = YamlFile(name, self.read(name) or "")
        return self._yaml_files[name]

    def open_text(self, path: str) -> TextFile:
        """Return a file of any other kind."""
        name = self.normalise(path)
        return self._text_files.setdefault(name, TextFile(name, self.read(name) or ""))

    def search(self, folder: str, suffixes: tuple[str, ...], *words: str) -> Iterator[str]:
        """Yield the paths of a folder's readable files that contain all the words."""
        names = sorted(name for name in self._list_folder(posixpath.normpath(folder)) if name.endswith(suffixes))
        for name in names[:MAX_SEARCHED_FILES]:
            path, text = self.normalise(posixpath.join(folder, name)), None
            with suppress(InputError):
                text = self._originals.get(path) or self._read_text(path)
            if text is not None and all(word in text for word in words):
                yield path

    def search_below(self, root: str, suffixes: tuple[str, ...], *words: str) -> list[str]:
        """Search a folder and those below it, the nearest first; other repositories are left out."""
        if (root, suffixes, words) in self._searches:
            return self._searches[root, suffixes, words]
        found = self._searches[root, suffixes, words] = []
        folders, count = [root], 0
        for folder in folders:
            names = sorted(self._list_folder(folder))
            if count > _MAX_SEARCHED_ENTRIES or not names or (folder != root and ".git" in names):
                continue
            count += len(names)
            found += self.search(folder, suffixes, *words)
            folders += (self.normalise(posixpath.join(folder, name)) for name in names if not _FOREIGN.fullmatch(name))
        return found

    def find_root(self, path: str) -> str:
        """Return the root of a file's Git repository; without one, the working folder or the folder above the file."""
        folders = list(self.list_folders_above(path, REPOSITORY_DEPTH))
        if ".git" in self._list_folder(folders[-1]):
            return folders[-1]
        return "." if "." in folders else folders[1]

    def list_folders_above(self, path: str, count: int) -> Iterator[str]:
        """Yield a file's folder and those above it, at most ``count``, and none outside its Git repository."""
        folder = posixpath.dirname(path) or "."
        for _ in range(count):
            yield folder
            if ".git" in self._list_folder(folder):
                return
            folder = posixpath.normpath(posixpath.join(folder, ".."))


def resolve_path(file_name: str, path: object) -> str:
    """Return a path that a file states relative to its own folder."""
    return posixpath.normpath(posixpath.join(posixpath.dirname(file_name), str(path)))
