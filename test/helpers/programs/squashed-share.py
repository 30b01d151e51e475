"""Mounts a folder like an NFS export with root_squash: root acts as nobody, and other users as themselves.

Arguments: the exported folder and the mount point. Returns once the share is mounted, and ends when it is unmounted.
"""
import os
import sys

from pass_through import PassThrough

EXPORT, MOUNT_POINT = (os.path.abspath(path) for path in sys.argv[1:])
NOBODY = 65534


class Share(PassThrough):
    root_id = NOBODY


# A FUSE mount cannot have the type nfs4, but fuse.sshfs is a network share too.
Share(EXPORT).mount(MOUNT_POINT, fsname='nas:/export', subtype='sshfs')
