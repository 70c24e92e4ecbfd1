"""Where the service's history can be kept: SQLite needs a disk, not a network file system (sqlite.org/wal.html)."""

import re
from collections.abc import Iterator
from typing import Final

from advisor.analysis.installation.commands import Values
from advisor.analysis.installation.installation import Installation
from advisor.model.results.checks import Check, Link, Outcome
from advisor.sources.kubernetes.installation.objects import CLAIMS, STORAGE_CLASSES, Claim, StorageClass
from advisor.sources.kubernetes.installation.reader import InstallationReader, NotReadError

_NETWORK_PROVISIONER: Final = re.compile(
    r"nfs|smb|cifs|cephfs|glusterfs|beegfs|lustre|juicefs|filestore|azure-?file|manila|isilon|spectrumscale|gcsfuse"
    r"|\b(efs|fsx|file|blob|s3|fss|nasplugin|ossplugin)\.csi\b"
)
"""Most are in kubernetes-csi.github.io/docs/drivers.html."""
_NETWORK_SETTING: Final = re.compile(
    r"(.*(fstype|protocol|storagetype)=(nfs|smb|cifs|nutanixfiles)|backendtype=(ontap-nas|.*netapp-files)"
    r"|nfsvers=|archiveondelete=).*"
)
"""For drivers of both disks and shares, such as NetApp's Trident, and for nfs-subdir-external-provisioner, whose name
its user chooses."""
_NO_VOLUME: Final[Values] = {"persistence.enabled": False}
_LOSS: Final = "so the history ends with the service's Pod"
_HARM: Final = "a network file system, on which the history's database can be damaged"


def is_network_file_system(storage: StorageClass) -> bool:
    """Return whether a class is known to give shares; False does not prove that it gives disks."""
    settings = (
        *(f"{key}={value}" for key, value in (storage.parameters or {}).items()),
        *(storage.mount_options or ()),
    )
    has_setting = any(_NETWORK_SETTING.fullmatch(setting.lower()) for setting in settings)
    return has_setting or _NETWORK_PROVISIONER.search(storage.provisioner.lower()) is not None


def make_storage_values(reader: InstallationReader) -> tuple[Values, str]:
    """Return the values that turn the recommended volume off, unless the default class suits it, and a note."""
    how = "persistence.enabled=true keeps it on a volume"
    try:
        classes = reader.list_objects(STORAGE_CLASSES, StorageClass)
    except NotReadError:
        return _NO_VOLUME, f"The StorageClasses cannot be read, {_LOSS}; {how}."
    defaults = [storage for storage in classes if storage.is_default]
    if not defaults:
        return _NO_VOLUME, f"There is no default StorageClass, {_LOSS}; {how}."
    if share := next(filter(is_network_file_system, defaults), None):
        others = ", ".join(storage.metadata.name for storage in classes if not is_network_file_system(storage))
        disk = f"if persistence.storageClass names a class of disks{f' (there is also {others})' if others else ''}"
        note = f"The default StorageClass {_describe(share)} is {_HARM}. It is not used, {_LOSS}; {how}, {disk}."
        return _NO_VOLUME, note
    note = f"Add --set persistence.enabled=false if {_describe(defaults[0])} is a network file system."
    return {}, note


def check_volume(installation: Installation) -> Iterator[Check]:
    """Warn if the service's claim is known to be on a network file system."""
    reader, service = installation.reader, installation.release.service
    if service is None:
        return
    volumes = service.spec.template.spec.volumes or ()
    sources = (volume.persistent_volume_claim for volume in volumes if volume.name == "history")
    if (source := next(sources, None)) is None:
        return
    claims = reader.list_objects(CLAIMS, Claim, service.metadata.namespace)
    used = {claim.spec.storage_class_name for claim in claims if claim.metadata.name == source.claim_name}
    for storage in reader.list_objects(STORAGE_CLASSES, StorageClass):
        if storage.metadata.name in used and is_network_file_system(storage):
            text = f"The claim {source.claim_name} has the class {_describe(storage)}, {_HARM}."
            fix = "Back up the history, and restore it to a claim of a class of disks: docs/tasks/backup.md"
            yield Check(Link.SERVICE, Outcome.OK, text, fix, is_warning=True)


def _describe(storage: StorageClass) -> str:
    return f"{storage.metadata.name} ({storage.provisioner})"
