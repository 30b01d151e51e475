"""Mounts a folder, and logs each system call whose path has a name that a container can change.

The kernel caches nothing, so every path reaches this file system while its caller waits. /proc shows the waiting call,
and the caller's mounts show whether a link or a device would have worked. So no attack has to win a race, and the
caller cannot end while it is examined.

Arguments: the exported folder, the mount point, the log, and the container's writable folder, relative to the mount
Output: a line of JSON in the log for each call. See `Call` in witness.ts.
"""
import ctypes
import functools
import json
import os
import re
import sys
import time
from collections import namedtuple
from contextlib import contextmanager, suppress

from fusepy import fuse_get_context
from pass_through import PassThrough

EXPORT, MOUNT_POINT, LOG, WRITABLE = sys.argv[1:]
SOURCE = f'witness-{os.getpid()}'
HOST_PID_NAMESPACE = os.readlink('/proc/self/ns/pid')

AT_FDCWD = -100
AT_SYMLINK_NOFOLLOW = 0x100
# RESOLVE_NO_SYMLINKS, RESOLVE_BENEATH and RESOLVE_IN_ROOT of openat2(2)
RESOLVE_CONFINED = 0x04 | 0x08 | 0x10
PATH_MAX = 4096
PROC_LINK = re.compile(r'/proc/(self|thread-self|\d+)/(cwd|root|fd/\d+)(?=/|$)')
OWN_HANDLE = re.compile(r'/proc/self/(cwd|fd/\d+)')

# The kind and the leading arguments of each call that takes a path. A link at the end of a `path` is followed, unless
# `flags` forbid it. One at the end of a `name` is not. Both are relative to the `dirfd` before them.
SIGNATURES = [
    ('open', 'path open_flags', 'open'),
    ('open', 'dirfd path open_flags', 'openat'),
    ('open', 'dirfd path open_how', 'openat2'),
    ('enter', 'path', 'chdir chroot'),
    ('inspect', 'path', 'stat statfs access getxattr listxattr'),
    ('inspect', 'name', 'lstat readlink lgetxattr llistxattr'),
    ('inspect', 'dirfd path', 'faccessat'),
    ('inspect', 'dirfd name', 'readlinkat'),
    ('inspect', 'dirfd path flags', 'statx'),
    ('inspect', 'dirfd path _ flags', 'newfstatat faccessat2'),
    ('change', 'path', 'creat truncate chmod chown setxattr removexattr'),
    ('change', 'name', 'mkdir mknod rmdir unlink lchown lsetxattr lremovexattr'),
    ('change', 'name name', 'rename link'),
    ('change', '_ name', 'symlink'),
    ('change', 'dirfd path', 'fchmodat'),
    ('change', 'dirfd name', 'mkdirat mknodat unlinkat'),
    ('change', 'dirfd name dirfd name', 'renameat renameat2 linkat'),
    ('change', '_ dirfd name', 'symlinkat'),
    ('change', 'dirfd path _ flags', 'utimensat fchmodat2'),
    ('change', 'dirfd path _ _ flags', 'fchownat'),
    ('mount', 'path path', 'mount'),
    ('mount', 'dirfd path flags', 'open_tree'),
]
PATH_CALLS = {name: (kind, roles.split()) for kind, roles, names in SIGNATURES for name in names.split()}
# These need no verdict, because the call that opened their descriptor got one.
DESCRIPTOR_CALLS = """
    read write pread64 pwrite64 readv writev lseek sendfile splice copy_file_range mmap munmap msync ioctl fcntl flock
    fstat fstatfs getdents64 fchdir fchmod fchown ftruncate fallocate fadvise64 fsync fdatasync syncfs fgetxattr
    flistxattr fsetxattr fremovexattr dup2 dup3 close close_range exit exit_group
""".split()

Mount = namedtuple('Mount', 'id parent root point options source')

seccomp = ctypes.CDLL('libseccomp.so.2')
seccomp.seccomp_syscall_resolve_num_arch.restype = ctypes.c_char_p


def read(path):
    with open(path, 'rb', buffering=0) as file:
        return os.fsdecode(file.read())


@contextmanager
def opened(path, flags):
    handle = os.open(path, flags)
    try:
        yield handle
    finally:
        os.close(handle)


def read_memory(pid, address):
    with opened(f'/proc/{pid}/mem', os.O_RDONLY) as memory:
        return os.pread(memory, PATH_MAX, address) if address else b''


def is_writable(folder):
    """Takes a path that is relative to the witness's mount, with a leading slash."""
    return f'{folder}/'.startswith(os.path.normpath(f'/{WRITABLE}').rstrip('/') + '/')


@functools.cache
def call_name(number):
    """Asks libseccomp, because each architecture has its own numbers."""
    name = seccomp.seccomp_syscall_resolve_num_arch(seccomp.seccomp_arch_native(), number)
    return name.decode() if name else f'system call {number}'


def waiting_call(pid):
    """Returns the name and the arguments. The name is None during a page fault."""
    # The request can arrive before its caller has gone to sleep.
    while (words := read(f'/proc/{pid}/syscall').split())[0] == 'running':
        time.sleep(0.0002)

    number = int(words[0])
    return call_name(number) if number >= 0 else None, [int(word, 16) for word in words[1:7]]


@functools.lru_cache
def parse_mounts(table):
    rows = [line.split() for line in table.splitlines()]
    return {row[0]: Mount(row[0], row[1], row[3], row[4], row[5].split(','), row[-2]) for row in rows}


def mounts_around(mount_id, pid):
    """Returns a mount table with that mount. The caller's own lacks it after a chroot, or in a new namespace."""
    if mount_id in (mounts := parse_mounts(read(f'/proc/{pid}/mountinfo'))):
        return mounts

    for other in filter(str.isdigit, os.listdir('/proc')):
        # Unlike the caller, these can end at any time.
        with suppress(OSError):
            if mount_id in (mounts := parse_mounts(read(f'/proc/{other}/mountinfo'))):
                return mounts
    raise LookupError(f'no process has the mount {mount_id}')


def split_start(pid, dirfd, path):
    """Returns the link in /proc at which a path starts, and the rest of the path."""
    path = re.sub('^/dev/fd/', '/proc/self/fd/', path)
    if link := PROC_LINK.match(path):
        return f'/proc/{link[1] if link[1].isdigit() else pid}/{link[2]}', path[link.end():]
    if path.startswith('/'):
        return f'/proc/{pid}/root', path
    return f'/proc/{pid}/cwd' if dirfd == AT_FDCWD else f'/proc/{pid}/fd/{dirfd}', path


def locate(link):
    """Returns the mount ID and the path of a link's target. O_PATH sends no request, which would wait for us."""
    with opened(link, os.O_PATH) as handle:
        mount_id = re.search(r'mnt_id:\s*(\d+)', read(f'/proc/self/fdinfo/{handle}'))[1]
        return mount_id, os.readlink(f'/proc/self/fd/{handle}')


def topmost(mounts, mount, path):
    """Returns the mount that a lookup is in after it has gone from `mount` to `path`."""
    above = [other for other in mounts.values() if other.parent == mount.id != other.id and other.point == path]
    return topmost(mounts, above[-1], path) if above else mount


def changeable_names(pid, dirfd, path):
    """Yields for each name that a container can replace: the options of its mount, and whether it ends the path."""
    start, rest = split_start(pid, dirfd, path)
    mount_id, here = locate(start)
    mounts = mounts_around(mount_id, pid)
    mount = mounts[mount_id]
    names = [name for name in rest.split('/') if name not in ('', '.')]

    for position, name in enumerate(names, 1):
        if name == '..':
            while here == mount.point != '/':
                mount = mounts[mount.parent]
            here = os.path.dirname(here)
            continue

        folder = os.path.normpath(os.path.join(mount.root, os.path.relpath(here, mount.point)))
        if mount.source == SOURCE and is_writable(folder):
            yield mount.options, position == len(names)
        here = os.path.join(here, name)
        mount = topmost(mounts, mount, here)


def judge_path(pid, dirfd, path, follows, opens_device):
    """Returns None if no container has a say in the path."""
    if OWN_HANDLE.fullmatch(path):
        return 'check'

    follows = follows or path.endswith(('/', '/.'))
    names = list(changeable_names(pid, dirfd, path))
    if any('nosymfollow' not in options and (follows or not is_last) for options, is_last in names):
        return 'link'
    if any('nodev' not in options and opens_device and is_last for options, is_last in names):
        return 'device'
    return 'confined' if names else None


def open_kind(flags):
    if flags & os.O_PATH:
        return 'inspect'
    return 'change' if flags & (os.O_ACCMODE | os.O_CREAT) else 'read'


def judge_call(pid, name, args):
    """Yields the kind, the path and the verdict for each path of a call."""
    kind, roles = PATH_CALLS[name]
    values = dict(zip(roles, args))
    follows = not values.get('flags', 0) & AT_SYMLINK_NOFOLLOW
    opens_device = False

    if kind == 'open':
        flags = values.get('open_flags')
        if flags is None:
            flags, _, resolve = memoryview(read_memory(pid, values['open_how'])[:24]).cast('Q')
            if resolve & RESOLVE_CONFINED:
                return
        kind = open_kind(flags)
        follows = not flags & (os.O_NOFOLLOW | os.O_EXCL)
        opens_device = not flags & (os.O_DIRECTORY | os.O_PATH | os.O_EXCL)

    dirfd = AT_FDCWD
    for role, value in zip(roles, args):
        if role == 'dirfd':
            dirfd = ctypes.c_int(value).value
        elif role in ('path', 'name'):
            path = os.fsdecode(read_memory(pid, value).split(b'\0')[0])
            yield kind, path, judge_path(pid, dirfd, path, follows and role == 'path', opens_device)


def examine(pid, request, requested_path):
    """Returns the log entries for a request. A call that the witness does not know is never taken as harmless."""
    name, args = waiting_call(pid)
    if name is None or name in DESCRIPTOR_CALLS:
        return []
    if name not in PATH_CALLS:
        return [{'name': name, 'path': requested_path, 'verdict': 'unknown'}]
    # Only a chdir that has found its folder asks for access, and only that one can be checked afterwards.
    if PATH_CALLS[name][0] == 'enter' and request != 'access':
        return []

    judged = judge_call(pid, name, args)
    return [{'name': name, 'kind': kind, 'path': path, 'verdict': verdict} for kind, path, verdict in judged if verdict]


def describe_caller(pid):
    status = read(f'/proc/{pid}/status')
    return {'pid': int(re.search(r'Tgid:\s*(\d+)', status)[1]), 'program': read(f'/proc/{pid}/comm').strip()}


class Witness(PassThrough):
    def __init__(self, export):
        super().__init__(export)
        self.log = open(LOG, 'a', buffering=1)

    def __call__(self, request, path, *args):
        is_lookup = request == 'getattr' and path and is_writable(os.path.dirname(path))
        if is_lookup or (request == 'access' and is_writable(path)):
            for entry in self.entries(fuse_get_context()[2], request, path):
                print(json.dumps(entry), file=self.log)
        return super().__call__(request, path, *args)

    def entries(self, pid, request, path):
        try:
            # The containers may do as they like in their own folders.
            if pid == 0 or os.readlink(f'/proc/{pid}/ns/pid') != HOST_PID_NAMESPACE:
                return []
            return [describe_caller(pid) | entry for entry in examine(pid, request, path)]
        except Exception as error:
            # Nobody reads the stderr of a mount, so this must fail the test through the log.
            return [{'pid': pid, 'program': 'witness.py', 'name': repr(error), 'path': path, 'verdict': 'unknown'}]


# FUSE defaults to nodev, which would confine every caller.
Witness(EXPORT).mount(MOUNT_POINT, fsname=SOURCE, dev=True)
