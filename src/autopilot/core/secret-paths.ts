/** Where homelab keeps its own secrets. File backups leave these paths out, because any copy may be unencrypted. */

import fs from 'node:fs'
import path from 'node:path'
import {StoredValue} from './state/stored-value.js'

/** The name under which `init` saves the recovery kit in the home folder. */
export const KIT_PAGE = 'homelab-recovery-kit.html'

/** The files that `recovery-kit --to` has written. Owners forget to delete them. */
export const KIT_FILES = new StoredValue<readonly string[]>('kit-files')

/** The folder on a Docker host with the files of replaced containers, which may hold secrets. */
export const REPLACED_FILES = 'homelab-replaced-files'

/** In the state folder: login tickets, and copies of config files. */
export const STATE_SECRETS = ['approved', 'recovery', 'tickets']

/** In the autopilot's state folder: the dashboard's tokens and TLS key. */
export const AUTOPILOT_STATE_SECRETS = ['access', 'dashboard-key.pem', 'dashboard-token', 'metrics-token']

/** In the autopilot's state folder: the link to the folder to which `deploy` has moved those secrets. */
export const CREDENTIALS_LINK = 'credentials'

/** Returns the folder that has the dashboard's tokens and certificate. */
export function credentialFolder(stateFolder: string): string {
  const link = path.join(stateFolder, CREDENTIALS_LINK)
  return fs.lstatSync(link, {throwIfNoEntry: false})?.isSymbolicLink() ? link : stateFolder
}

/**
 * The same paths in any home folder, for the installations of other users and hosts. `homelab/secrets` alone would
 * also match the folder in which many people keep the secrets of their applications.
 */
export const USUAL_SECRETS = [
  KIT_PAGE,
  REPLACED_FILES,
  '.config/homelab/secrets',
  '.config/homelab-dashboard',
  '.config/homelab-ssh',
  '.local/share/homelab/deployed/*.tgz',
  ...STATE_SECRETS.map((name) => `.local/share/homelab/${name}`),
  ...AUTOPILOT_STATE_SECRETS.map((name) => `.local/share/homelab/autopilot/${name}`),
]
