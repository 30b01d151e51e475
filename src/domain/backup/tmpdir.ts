/**
 * Without `tmpdir`, vzdump puts its temporary folder beside the archive. For an unprivileged container, tar reads that
 * folder as UID 100000, which many NFS exports deny.
 */
export const TMPDIR_DENIED = /\/vzdump-lxc-[\d_-]+\.tmp: Cannot open: Permission denied/

/** The remedy for `TMPDIR_DENIED`, tried on Proxmox VE 9.2. */
export const TMPDIR_ADVICE = 'Add the line "tmpdir: /var/tmp" to /etc/vzdump.conf on the node'
