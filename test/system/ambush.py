"""Runs commands at the moments when a program opens certain files. That program waits until the command has ended.

A real container must win a race for such a moment. This lets it win every time.
This is Python because Node.js cannot use fanotify.
Arguments: a mount point, and the steps as JSON. Each step has a "folder" in that mount, and a "command".
Output: "ready", and then "done" for each command that has succeeded. The program ends when stdin closes.
"""
import ctypes
import json
import os
import select
import struct
import subprocess
import sys
from contextlib import suppress

DISK = sys.argv[1]
STEPS = json.loads(sys.argv[2])
AT_FDCWD = -100
FAN_CLASS_CONTENT = 0x4
FAN_MARK_ADD = 0x1
FAN_MARK_FILESYSTEM = 0x100
FAN_OPEN_PERM = 0x10000
FAN_ALLOW = 0x1
EVENT = struct.Struct('IBBHQii')
RESPONSE = struct.Struct('iI')

libc = ctypes.CDLL(None, use_errno=True)


def watch_disk():
    """Watches the whole file system, so that private mounts of it count too."""
    if not os.path.ismount(DISK):
        sys.exit(f'{DISK} is not a disk of its own, so other programs would have to wait too')

    watcher = libc.fanotify_init(FAN_CLASS_CONTENT, os.O_RDONLY | os.O_NONBLOCK)
    flags = FAN_MARK_ADD | FAN_MARK_FILESYSTEM
    if watcher < 0 or libc.fanotify_mark(watcher, flags, ctypes.c_uint64(FAN_OPEN_PERM), AT_FDCWD, os.fsencode(DISK)):
        sys.exit(f'cannot use fanotify: {os.strerror(ctypes.get_errno())}')
    return watcher


def is_below(opened, top):
    """Compares inodes, because the file has another path in a private mount."""
    for folder, _, names in os.walk(top):
        for name in names:
            with suppress(FileNotFoundError):
                if os.path.samestat(os.fstat(opened), os.lstat(f'{folder}/{name}')):
                    return True
    return False


watcher = watch_disk()
print('ready', flush=True)
while sys.stdin not in select.select([watcher, sys.stdin], [], [])[0]:
    *_, opened, _pid = EVENT.unpack(os.read(watcher, EVENT.size))
    if STEPS and is_below(opened, STEPS[0]['folder']):
        subprocess.run(STEPS.pop(0)['command'], stdin=subprocess.DEVNULL, stdout=sys.stderr, check=True)
        print('done', flush=True)

    os.write(watcher, RESPONSE.pack(opened, FAN_ALLOW))
    os.close(opened)
