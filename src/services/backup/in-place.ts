import {excludedDisks} from '../../domain/backup/coverage.js'
import type {RestorePlan} from '../../domain/backup/restore-plan.js'
import type {SavedConfig} from '../../domain/backup/saved-config.js'
import {volumesToDelete, type DeletedVolume} from '../../domain/device/deletion.js'
import {readDisk, type DiskLine} from '../../domain/device/disks.js'
import {failure, type Failure} from '../../domain/failure.js'
import {isDiskKey} from '../../domain/guest-config/keys.js'
import {guestLabel, guestNoun, commandTopic, type Guest} from '../../domain/guest.js'
import {haveSameUid, isBackupOf, vmCreationTime} from '../../domain/guest/identity.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {PreparedRestore} from './restore-request.js'

/** Returns why a guest must not be overwritten now. */
export function refusalInPlace(
  target: Guest,
  config: Readonly<Record<string, unknown>>,
  saved: SavedConfig,
  running: boolean,
  {backup, request: {backup: named, safetyCopy, stop}}: Pick<PreparedRestore, 'backup' | 'request'>,
): Failure | undefined {
  const label = guestLabel(target)
  const details = {vmid: target.vmid, node: target.node}
  // Backups are looked up by VMID, so a name can also find the backups of an earlier guest with that VMID.
  if (named !== backup.volume && !isBackupOf(target.type, config, saved.values, backup.time)) {
    const isFormer = vmCreationTime(config) > Date.parse(backup.time)
    const why = isFormer
      ? `the backup is from an earlier ${guestNoun(target.type)} with the same VMID`
      : `the backup is of another guest with VMID ${target.vmid}`
    return failure('conflict', `cannot overwrite ${label}: ${why}`, {
      hint: prose`Restore a copy: --as NAME. To overwrite it: ${homelab`proxmox backup restore ${backup.volume} --in-place`}`,
      details: {...details, reason: 'other-guest'},
    })
  }

  if (config['protection'] === 1 || config['protection'] === '1') {
    return failure('protected', `${label} is protected`, {
      hint: prose`Remove the protection first: ${homelab`proxmox ${commandTopic(target.type)} config set ${target.vmid} protection=no`}`,
      details: {...details, reason: 'guest-protected'},
    })
  }

  if (config['lock'] !== undefined) {
    return failure('locked', `${label} is locked (${String(config['lock'])})`, {
      hint: prose`Wait for the operation to end, or remove the lock: ${homelab`proxmox ${commandTopic(target.type)} unlock ${target.vmid}`}`,
      details: {...details, reason: 'guest-locked', lock: config['lock']},
    })
  }

  if (target.haState !== undefined && target.haState !== 'ignored') {
    const setState = (state: string) => homelab`proxmox ha set ${target.vmid} --state ${state}`
    // States such as `migrate` and `error` cannot be requested.
    const powerState = running ? 'started' : 'stopped'
    const state = ['disabled', 'started', 'stopped'].includes(target.haState) ? target.haState : powerState
    return failure('refused', `${label} is managed by high availability`, {
      hint: prose`To exclude it from HA for now: ${setState('ignored')}. To put it back after the restore: ${setState(state)}`,
      details: {...details, reason: 'used-by-ha'},
    })
  }

  const lost = safetyCopy && target.type === 'lxc' ? unsavedVolumes(config) : []
  if (lost.length > 0) {
    const volumes = lost.map(({key, volume}) => `${key} (${volume})`).join(', ')
    return failure(
      'refused',
      `cannot overwrite ${label}: this deletes ${volumes}, which the safety copy does not include`,
      {
        hint: prose`Restore a copy: --as NAME. To delete the data: ${homelab`proxmox backup restore ${backup.volume} --in-place --no-safety-copy`}`,
        details: {...details, reason: 'not-in-safety-copy', disks: lost.map(({key}) => key)},
      },
    )
  }

  if (running && !stop) {
    return failure('conflict', `cannot overwrite ${label}: it is running`, {
      hint: 'Add --stop, or shut it down first',
      details: {...details, reason: 'is-running'},
    })
  }

  return undefined
}

/**
 * The warning in the plan of a restore that overwrites a guest with the backup of another one.
 * @param isCertain true if the uids differ. A UUID or MAC address may just have been changed.
 */
export function otherGuestWarning(target: Guest, isCertain: boolean): string {
  return `the backup ${isCertain ? 'is' : 'may be'} of another guest that had the VMID of ${guestLabel(target)}`
}

/**
 * Lets a restore overwrite a guest whose uid differs from the backup's. Servers without uids reject the parameter.
 * @param config the configuration of the guest that is overwritten
 */
export function allowingMismatch(plan: RestorePlan, config: Readonly<Record<string, unknown>>): RestorePlan {
  if (haveSameUid(config, plan.saved.values) !== false) return plan
  return {...plan, parameters: {...plan.parameters, 'allow-identity-mismatch': true}}
}

/** The volumes that a restore in place deletes: all of a container, and those of a VM whose slot is in the backup. */
export function replacedVolumes(
  target: Guest,
  config: Readonly<Record<string, unknown>>,
  {values}: SavedConfig,
): DeletedVolume[] {
  const volumes = volumesToDelete(target, config)
  if (target.type === 'lxc') return volumes

  const excluded = new Set(excludedDisks(target.type, values).map(({key}) => key))
  return volumes.filter(({key = ''}) => values[key] !== undefined && !excluded.has(key))
}

/** Volumes of a container that are not backed up. A restore in place deletes them, too. */
function unsavedVolumes(config: Readonly<Record<string, unknown>>): DiskLine[] {
  return Object.entries(config)
    .filter(([key]) => isDiskKey('lxc', key))
    .map(([key, value]) => readDisk('lxc', key, String(value)))
    .filter(({kind, options}) => kind === 'unused' || (kind === 'mount' && options['backup'] !== true))
}
