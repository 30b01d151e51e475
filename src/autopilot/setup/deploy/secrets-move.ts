/** Gives the autopilot's container its volume for secrets, and moves those that are still on its root disk. */

import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {AUTOPILOT_FILE} from '../../../config/autopilot-files.js'
import type {DiskLine} from '../../../domain/device/disks.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {shellScript} from '../../../domain/shell/script.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {ConfigRepository} from '../../../repositories/guest/config.js'
import type {Pve} from '../../../repositories/pve.js'
import {readDisks} from '../../platforms/proxmox/deployed.js'
import {exposureWarning, isSecretsVolume, SECRETS_VOLUME} from '../../platforms/proxmox/secrets-volume.js'
import {withoutProtection} from './backup-disk.js'
import {PROGRAM, type DeployedContainer} from './container.js'
import {FOLDER, RENEW} from './files.js'
import settleSecrets from './scripts/settle-secrets.sh'

const SIZE_GIB = 1
/** A mount would only hide the files of the root disk, so they wait here. */
const ASIDE = `${SECRETS_VOLUME}.moving`
const SETTLE = shellScript([settleSecrets], {ASIDE, RENEW, TOKEN: 'homelab/secrets/cluster', VOLUME: SECRETS_VOLUME})
const SET_ASIDE = `mountpoint -q ${SECRETS_VOLUME} || [ ! -e ${SECRETS_VOLUME} ] || mv ${SECRETS_VOLUME} ${ASIDE}`
/** An older daemon would keep the new program out of the state database. */
const CHECK_KIT = `systemctl stop homelab-autopilot 2>/dev/null
${PROGRAM} autopilot recovery-kit --check >/dev/null 2>&1 && echo yes || true`

const STILL_IN_BACKUPS = prose`the secrets have moved to a volume that no guest backup includes, and the API token and SSH key are replaced. Earlier backups and snapshots of the container still hold the signing key, your passwords and the dashboard's tokens. If others can read them, delete them and change those passwords. To replace the dashboard's token: ${homelab`autopilot token revoke dashboard-token`}`

interface Move {
  readonly pve: Pve
  readonly inside: DeployedContainer
  /** Makes sure that this machine has every secret of the container, apart from its token and SSH key. */
  readonly secureCopy: () => ResultAsync<unknown, Failure>
  readonly onWarning: ((text: Prose) => void) | undefined
}

/** Describes the volume for the deployment plan. Undefined if the container has it. */
export async function volumeStep(pve: Pve, existing: Guest | undefined): Promise<string | undefined> {
  const disks = existing === undefined ? [] : await readDisks(pve, existing).unwrapOr([])
  if (disks.some((disk) => isSecretsVolume(disk))) return undefined

  const volume = `a volume of ${SIZE_GIB} GiB for the secrets, which no guest backup includes`
  return existing === undefined
    ? volume
    : `${volume}. If the recovery kit is current, move them there, and replace the API token and the SSH key`
}

/**
 * Adds the volume unless the container has it. Existing secrets stay where they are, with a warning, while the
 * container's backups may be their only other copy. Fails if a container without secrets cannot get the volume.
 */
export function moveSecrets({inside, onWarning, pve, secureCopy}: Move): ResultAsync<void, Failure> {
  const {container} = inside.place
  const settle = () =>
    inside.run('move the secrets', SETTLE).map((output) => {
      if (output.includes('moved')) onWarning?.(STILL_IN_BACKUPS)
      return output.includes('mounted')
    })
  const notMounted = () =>
    fail('conflict', `${guestLabel(container)} has not mounted its volume at ${SECRETS_VOLUME}`, {
      hint: prose`Check its pending changes: ${homelab`proxmox api get ${`/nodes/${container.node}/lxc/${container.vmid}/pending`}`}`,
    })

  return safeTry(async function* () {
    const isMounted = yield* settle()
    const disks = yield* readDisks(pve, container)
    const warning = exposureWarning(container, disks)
    if (disks.some((disk) => isSecretsVolume(disk))) {
      if (warning !== undefined) onWarning?.(warning)
      return isMounted ? ok() : notMounted()
    }

    const found = yield* inside.run('look for secrets', `[ ! -e ${FOLDER}/${AUTOPILOT_FILE} ] || echo yes`)
    const hasSecrets = !isMounted && found === 'yes'
    if (hasSecrets) {
      yield* secureCopy()
      if ((yield* inside.run('check the recovery kit', CHECK_KIT)) !== 'yes') return ok(onWarning?.(warning!))
    }

    yield* inside.run('set the secrets aside', SET_ASIDE)
    const added = await addVolume(pve, container, disks)
    // After a lost reply, the volume may be there although the request has failed.
    if (yield* settle()) return ok()
    if (added.isOk()) return notMounted()
    if (!hasSecrets) return err(added.error)
    return ok(onWarning?.(`the secrets stay on the root disk, and so in its backups: ${added.error.message}`))
  })
}

/** The volume is on the storage of the root disk, so the container can still be migrated and snapshotted as before. */
function addVolume(pve: Pve, container: Guest, disks: readonly DiskLine[]): ResultAsync<unknown, Failure> {
  const storage = disks.find(({kind}) => kind === 'rootfs')?.storage ?? ''
  let index = 0
  while (disks.some(({key}) => key === `mp${index}`)) index++

  const values = {[`mp${index}`]: `${storage}:${SIZE_GIB},mp=${SECRETS_VOLUME},backup=0`}
  const what = `add a volume for secrets to ${guestLabel(container)}`
  const add = () => pve.repository(ConfigRepository).change(container, what, values)
  return withoutProtection(pve, container, add, {remains: true})
}
