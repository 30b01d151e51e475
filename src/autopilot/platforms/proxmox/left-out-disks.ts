import {ok, ResultAsync, safeTry} from 'neverthrow'
import {isAutopilotDisk} from '../../../domain/backup/autopilot-disk.js'
import {excludedDisks, nodeFolders, type ExcludedDisk} from '../../../domain/backup/coverage.js'
import {asSavedValues, rootSettings} from '../../../domain/backup/root-settings.js'
import {defined} from '../../../domain/defined.js'
import {attachCommand} from '../../../domain/device/disk-rules.js'
import {readDisk, type DiskKind} from '../../../domain/device/disks.js'
import type {Failure} from '../../../domain/failure.js'
import {isDiskKey} from '../../../domain/guest-config/keys.js'
import {commandTopic, type Guest} from '../../../domain/guest.js'
import {identityOf, uidOf} from '../../../domain/guest/identity.js'
import {homelab} from '../../../domain/text/advice.js'
import {naturalOrder} from '../../../domain/text/natural-order.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {Pve} from '../../../repositories/pve.js'
import {passedThroughControllers} from '../../../services/device/controllers.js'
import {followingMigration} from '../../../services/lookup/follow-guest.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import type {Component} from '../../core/settings/component.js'

type Config = Readonly<Record<string, unknown>>

const REASONS: Readonly<Record<ExcludedDisk['reason'], string>> = {
  'backup=0': 'the backup option is off for this disk',
  'bind mount': 'this mount is a folder on the node; back it up as a service of type generic',
  'not asked for': 'mount points are backed up only if their backup option is on',
}
const PASSED_THROUGH =
  'Proxmox VE cannot see the disks on this passed-through controller; back them up from inside the VM'
const WITHOUT_DATA: ReadonlySet<DiskKind> = new Set(['cdrom', 'cloudinit'])

/**
 * Returns the disks, mount points and shared folders of a guest. `leftOut` is set on those that vzdump does not back
 * up. Fails if the guest's configuration cannot be read, with the failure of that request.
 */
export function componentsOf(pve: Pve, guest: Guest): ResultAsync<Component[], Failure> {
  const guests = pve.repository(GuestRepository)
  return safeTry(async function* () {
    // Look the guest up again, because it might have migrated since its backup began. Read its configuration without
    // pending changes, because vzdump ignores those.
    const [current, pending] = yield* await followingMigration(pve.repository(Inventory), guest, (located) =>
      ResultAsync.combine([guests.config(located, {current: true}), guests.config(located)] as const),
    )
    const controllers = await passedThroughControllers(pve, guest, current)
    const settings = rootSettings(guest.type, asSavedValues(current))
    const disks = diskComponents(guest, current, pending).map((disk, index) =>
      index === 0 && settings.length > 0 ? {...disk, rootSettings: settings} : disk,
    )
    return ok([
      ...disks,
      ...controllers.map((name) => ({name, leftOut: PASSED_THROUGH})),
      ...nodeFolders(current).map((name) => ({name, leftOut: REASONS['bind mount']})),
    ])
  })
}

function diskComponents(guest: Guest, current: Config, pending: Config): Component[] {
  const {type, vmid} = guest
  const topic = commandTopic(type)
  const identity = identityOf(type, current).toLowerCase()
  const reasons = new Map(excludedDisks(type, current).map(({key, reason}) => [key, reason]))
  const excludedAfterRestart = new Set(excludedDisks(type, pending).map(({key}) => key))
  return Object.keys(current)
    .filter((key) => isDiskKey(type, key))
    .sort(naturalOrder)
    .map((key) => readDisk(type, key, String(current[key])))
    .filter(({kind}) => !WITHOUT_DATA.has(kind))
    .map(({key: name, kind}): Component => {
      if (kind === 'unused') {
        return {name, leftOut: 'the disk is detached from the guest', remedy: attachCommand(type, vmid, name)}
      }

      const reason = reasons.get(name)
      if (reason === undefined) return {name, ...(identity !== '' && {identity}), ...defined({uid: uidOf(current)})}
      if (reason === 'bind mount') return {name, leftOut: REASONS[reason]}
      if (isAutopilotDisk(guest, {key: name})) return {name, leftOut: 'it holds backups or secrets', isIntended: true}
      if (name in pending && !excludedAfterRestart.has(name)) {
        return {
          name,
          leftOut: "the disk's backup option takes effect only after the guest restarts",
          remedy: homelab`proxmox ${topic} reboot ${vmid}`,
        }
      }

      return {name, leftOut: REASONS[reason], remedy: homelab`proxmox ${topic} disk set ${vmid} ${name} --backup`}
    })
}
