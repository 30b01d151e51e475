"""A FUSE file system that shows another folder, and caches nothing. Tests extend it to change or watch its calls."""
import errno
import os
import time

from fusepy import FUSE, Operations, fuse_get_context

UTIME_NOW = 2**30 - 1
UTIME_OMIT = 2**30 - 2


class PassThrough(Operations):
    """Leaves each decision to the kernel, by repeating the call on the export with the IDs of the caller."""

    use_ns = True
    # Otherwise libfuse ignores a change of only the modification time.
    flag_utime_omit_ok = True
    # The user and group that root acts as.
    root_id = 0

    def __init__(self, export):
        self.export = os.path.abspath(export)

    def mount(self, point, **options):
        """Goes to the background once it is mounted, and ends when it is unmounted."""
        os.umask(0)
        os.setgroups([])
        no_cache = {'attr_timeout': 0, 'entry_timeout': 0}
        FUSE(self, point, encoding='latin1', nothreads=True, allow_other=True, use_ino=True, **no_cache, **options)

    def __call__(self, operation, path, *args):
        uid, gid, _ = fuse_get_context()
        os.chdir(self.export)
        os.setegid(gid or self.root_id)
        os.seteuid(uid or self.root_id)
        # Latin-1 carries the bytes of any file name.
        values = [value.encode('latin1') if isinstance(value, str) else value for value in (f'.{path}', *args)]
        try:
            return super().__call__(operation, *values)
        finally:
            os.seteuid(0)

    chmod = staticmethod(os.chmod)
    chown = staticmethod(os.lchown)
    mkdir = staticmethod(os.mkdir)
    mknod = staticmethod(os.mknod)
    rmdir = staticmethod(os.rmdir)
    unlink = staticmethod(os.unlink)

    def access(self, path, mode):
        if not os.access(path, mode, effective_ids=True):
            raise OSError(errno.EACCES, path)

    def getattr(self, path, handle=None):
        stats = os.fstat(handle) if handle else os.lstat(path)
        fields = ('st_ino', 'st_mode', 'st_nlink', 'st_uid', 'st_gid', 'st_size', 'st_blocks')
        times = {name: getattr(stats, f'{name}_ns') for name in ('st_atime', 'st_mtime', 'st_ctime')}
        return {name: getattr(stats, name) for name in fields} | times

    def statfs(self, _path):
        stats = os.statvfs('.')
        return {name: getattr(stats, name) for name in ('f_bsize', 'f_frsize', 'f_blocks', 'f_bfree', 'f_bavail')}

    def utimens(self, path, times):
        stats = os.lstat(path)
        current = (stats.st_atime_ns, stats.st_mtime_ns)
        wanted = [{UTIME_NOW: time.time_ns(), UTIME_OMIT: old}.get(new, new) for new, old in zip(times, current)]
        os.utime(path, ns=tuple(wanted), follow_symlinks=False)

    def opendir(self, path):
        self.access(path, os.R_OK)
        return 0

    def readdir(self, path, _handle):
        return ['.', '..', *(name.decode('latin1') for name in os.listdir(path))]

    def readlink(self, path):
        return os.readlink(path).decode('latin1')

    def symlink(self, path, target):
        os.symlink(target, path)

    def link(self, path, existing):
        os.link(b'.' + existing, path, follow_symlinks=False)

    def rename(self, path, new):
        os.rename(path, b'.' + new)

    def open(self, path, flags):
        return os.open(path, flags | os.O_NOFOLLOW)

    def create(self, path, mode):
        return os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL, mode)

    def read(self, _path, size, offset, handle):
        return os.pread(handle, size, offset)

    def write(self, _path, data, offset, handle):
        return os.pwrite(handle, data, offset)

    def truncate(self, path, size, handle=None):
        os.truncate(handle or path, size)

    def release(self, _path, handle):
        os.close(handle)
