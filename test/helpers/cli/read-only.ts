/** The commands that do not change the cluster. Any other command needs a line in the transcripts. */
const READ_ONLY = [
  /(^| )(console|diff|ip|list|log|show|stats|status|wait)$/,
  /^(export|history|inventory|job next|placement explain|ssh-config|task why)$/,
  /^api (get|paths)$/,
  /^backup (audit|config|files)$/,
  /^cluster (options|resources)$/,
  /^lxc (file pull|resume|suspend)$/,
  /^node (certificates|services|subscription|syslog|time|updates)$/,
  /^storage (add|content|usage)$/,
  /^template (available|catalog|files)$/,
  /^vm (cloudinit dump|file pull|screenshot)$/,
  /^vm agent (fsinfo|hostname|info|osinfo|ping|time|timezone|users|vcpus)$/,
]

/** @param command without `proxmox`, e.g. `vm list` */
export const isReadOnly = (command: string): boolean => READ_ONLY.some((pattern) => pattern.test(command))
