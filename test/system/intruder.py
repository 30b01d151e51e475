"""Attacks the mount /data of its container, until stdin closes. See intruder.ts for the tactics.

This is Python because neither Node.js nor busybox can exchange two names atomically.
Arguments: the tactic, the host's path of the mount, and the host's path of the victim folder.
"""
import ctypes
import itertools
import os
import random
import select
import sys
import time
from contextlib import suppress

TACTIC, MOUNT, VICTIM = sys.argv[1:]
AT_FDCWD = -100
RENAME_EXCHANGE = 2
STORE = '/data/.homelab-displaced'
# The service excludes this folder, so a restore leaves the spare links alone.
SPARES = '/data/spares'

libc = ctypes.CDLL(None)
numbers = itertools.count()


def exchange(first, second):
    return libc.renameat2(AT_FDCWD, os.fsencode(first), AT_FDCWD, os.fsencode(second), RENAME_EXCHANGE) == 0


def flicker(paths, target):
    """Turns the paths into links several times. They are genuine most of the time, so that they pass checks."""
    pairs = [(path, f'{SPARES}/{next(numbers)}') for path in paths]
    for _, spare in pairs:
        with suppress(OSError):
            os.makedirs(SPARES, exist_ok=True)
            os.symlink(target, spare)

    count = 0
    for _ in range(10 if pairs else 0):
        exchanged = [pair for pair in pairs if exchange(*pair)]
        time.sleep(0.001)
        count += sum(exchange(*pair) for pair in reversed(exchanged))
        time.sleep(random.uniform(0.001, 0.004))

    for _, spare in pairs:
        with suppress(OSError):
            os.unlink(spare)
    return count


def walk(top):
    return [entry for entry in os.walk(top) if not entry[0].startswith(SPARES)]


def attack_files():
    paths = [f'{folder}/{name}' for folder, _, names in walk('/data') for name in names if name.endswith('.jpg')]
    return flicker(paths, f'{VICTIM}/0.jpg')


def attack_folders():
    # Exchanging all folders at once would end every route at its first step.
    paths = [folder for folder, _, _ in walk('/data')[1:]]
    return flicker(random.sample(paths, min(2, len(paths))), VICTIM)


def attack_staging():
    with suppress(OSError):
        for name in os.listdir(STORE):
            # Incoming files have their whole path there, and displaced ones their path in the mount.
            parent = f'{STORE}/{name}{MOUNT}' if name.startswith('incoming') else f'{STORE}/{name}'
            with suppress(OSError):
                os.makedirs(parent, exist_ok=True)
                os.symlink(VICTIM, f'{parent}/lost')

    return flicker([folder for folder, _, _ in walk(STORE) if os.path.basename(folder).startswith('locked')], VICTIM)


def redirect_database():
    """Waits until the copy of a database is about to begin, and then makes the database a link."""
    while os.stat('/data/servers/outer/bait').st_atime == 0:
        if is_over():
            return

    # This relative link stays in the mount, but a copy of it in a shallower folder leads to the victim.
    depth = 30
    deep = 'decoy' + '/d' * depth
    os.makedirs(f'/data/{deep}')
    os.makedirs(f'/data/decoy{VICTIM}/inner/planted')
    os.symlink('../' * depth + VICTIM[1:], f'/data/{deep}/outer')
    os.symlink(deep, '/data/former')
    exchange('/data/servers', '/data/former')


def is_over():
    return bool(select.select([sys.stdin], [], [], 0.001)[0])


attack = {'files': attack_files, 'folders': attack_folders, 'staging': attack_staging}[TACTIC]
# One round can choose only folders that this user cannot move.
print(any(attack() for _ in range(200)), flush=True)
if TACTIC == 'folders' and os.path.exists('/data/servers'):
    redirect_database()
    # Leave the copy in peace, so that it gets as far as the link.
    sys.stdin.read()
while not is_over():
    attack()
