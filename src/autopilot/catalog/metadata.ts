/**
 * The folder inside a backup for the files that the autopilot adds: database dumps and manifests. It exists on no host,
 * and a restore in place never writes it.
 */
export const METADATA_FOLDER = '/_homelab'

/** Name of the folders that hold the files displaced by a restore in place. They are never backed up. */
export const DISPLACED_FOLDER = '.homelab-displaced'
