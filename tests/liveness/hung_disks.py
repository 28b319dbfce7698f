"""Gives a broker a disk that can hang. Needs root."""

from contextlib import contextmanager

from storage import SmallDisk
from suite import command

DISK_MIB = 2048


def mount_disk(node, cleanup):
    """The broker's device is a file in an outer file system. Freezing that one hangs the device, and leaves the page cache working."""
    node.outer_disk = SmallDisk(node.home, DISK_MIB * 3 // 2)
    cleanup.callback(node.outer_disk.remove)
    node.disk = SmallDisk(node.outer_disk.mount, DISK_MIB)
    cleanup.callback(node.disk.remove)
    node.data_dir = node.disk.mount / "data"


@contextmanager
def hung_disk(node):
    outer = node.outer_disk.mount
    assert outer.is_mount(), "fsfreeze would freeze the machine's own file system"
    try:
        command(["fsfreeze", "--freeze", outer])
        yield
    finally:
        command(["fsfreeze", "--unfreeze", outer])
