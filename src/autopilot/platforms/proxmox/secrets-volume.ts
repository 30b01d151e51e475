/** A deployed autopilot keeps its secrets on a volume of its own, because guest backups are often not encrypted. */

import fs from 'node:fs'
import path from 'node:path'
import type {DiskLine} from '../../../domain/device/disks.js'
import type {Guest} from '../../../domain/guest.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import type {Autopilot} from '../../core/autopilot.js'
import {mountTable} from '../../core/backup-folder.js'
import {parseMounts} from '../../core/programs/mountinfo.js'
import {isDeployed} from './deployed.js'

/** Where the container mounts the volume. It is the parent of the config folder, so no path changes with it. */
export const SECRETS_VOLUME = '/root/.config'
/** The name of the SSH key that stays on the volume until all hosts accept its successor. */
export const PREVIOUS_KEY = 'homelab-ssh/previous'

const DEPLOY = homelab`autopilot deploy`
const ON_ROOT_DISK = prose`the autopilot's secrets are on the root disk of its container, so every backup of that container has them. To move them, print the recovery kit: ${homelab`autopilot recovery-kit`}. Then: ${DEPLOY}`
export const OLD_KEY_IN_USE = prose`some hosts may still accept the autopilot's old SSH key, which backups of its container hold. To replace it there: ${DEPLOY}`

export const isSecretsVolume = ({kind, mountPath = '/'}: DiskLine): boolean =>
  kind === 'mount' && path.posix.resolve('/', mountPath) === SECRETS_VOLUME

/** Returns a warning if the backups of a container with these disks include its secrets. */
export function exposureWarning({vmid}: Guest, disks: readonly DiskLine[]): Prose | undefined {
  const volume = disks.find((disk) => isSecretsVolume(disk))
  if (volume === undefined) return ON_ROOT_DISK
  if (volume.options['backup'] !== true) return undefined
  return prose`backups of the autopilot's container include ${volume.key}, which has its secrets. To leave it out: ${homelab`proxmox lxc disk set ${vmid} ${volume.key} --no-backup`}`
}

/** Returns the warnings that a deployed autopilot finds by itself. Its token may not be able to read its container. */
export async function secretsWarnings(autopilot: Autopilot): Promise<Prose[]> {
  const folder = path.dirname(path.dirname(autopilot.settings.file))
  if (folder !== SECRETS_VOLUME || !(await isDeployed(autopilot))) return []
  if (!parseMounts(mountTable()).some(({point}) => point === folder)) return [ON_ROOT_DISK]
  return fs.existsSync(path.join(folder, PREVIOUS_KEY)) ? [OLD_KEY_IN_USE] : []
}
