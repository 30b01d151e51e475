/**
 * The folder inside a backup for the files that the autopilot adds: database dumps and manifests. It exists only in
 * backups, and an in-place restore never writes it to the host.
 */
export const METADATA_FOLDER = '/_homelab'

/**
 * Name of the folders into which an in-place restore moves the files that it replaces. These folders are never backed
 * up.
 */
export const DISPLACED_FOLDER = '.homelab-displaced'
