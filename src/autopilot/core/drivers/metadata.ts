import type {RemoteHost} from '../programs/remote-host.js'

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

/**
 * The name of the marker file that holds a backup folder's unique ID. If this file is missing from a known folder, its
 * disk is probably not mounted.
 */
export const DESTINATION_MARKER = '.homelab-backups'

/**
 * The location of a backup's restored metadata folder, which holds its database dumps. A backup of plain files
 * has no such folder.
 */
export interface Metadata {
  readonly folder: string
  readonly host?: RemoteHost | undefined
}

/**
 * Suffix of a marker file that lets a restore overwrite a protected path. For example, the user creates
 * `/etc/app.homelab-restore` to allow restoring `/etc/app`. A running restore also creates markers, so that a retry may
 * overwrite its half-restored files. See `inspectPaths` for the markers that do not count.
 */
export const PERMIT = '.homelab-restore'

/** The start of the name of a temporary folder in which a dump is loaded. */
export const LOADING_FOLDER = '.homelab-loading'
