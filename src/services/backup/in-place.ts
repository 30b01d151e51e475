import {ok, type Result} from 'neverthrow'
import type {Backup} from '../../domain/backup/backup.js'
import type {RestorePlan} from '../../domain/backup/restore-plan.js'
import type {SavedConfig} from '../../domain/backup/saved-config.js'
import {erasedVolumes, type VolumeFate} from '../../domain/backup/volume-fates.js'
import {volumeLabel} from '../../domain/backup/volume-text.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {compact} from '../../domain/compact.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {guestLabel, guestNoun, commandTopic, type Guest} from '../../domain/guest.js'
import {haveSameUid, isBackupOf, vmCreationTime} from '../../domain/guest/identity.js'
import {homelab, joinProse, prose, sentences, type Prose} from '../../domain/text/advice.js'
import type {PreparedRestore} from './restore-request.js'

/**
 * Fails with `node-offline` if the guest's node is offline, or was removed from the cluster. The hint does not say how
 * to free the VMID, because the node may only be rebooting.
 */
export function checkNodeNotLost(guest: Guest, {nodes}: ClusterResources): Result<void, Failure> {
  const {node, vmid} = guest
  const member = nodes.find((candidate) => candidate.node === node)
  if (member !== undefined && member.status !== 'offline') return ok()

  const state = member === undefined ? 'no longer in the cluster' : 'offline'
  return fail('node-offline', `cannot replace ${guestLabel(guest)}: its node ${node} is ${state}`, {
    hint: sentences(
      'Restore a copy on another node with --as NAME instead',
      `If ${node} will not return, see "A node is lost for good" in the guide "Maintain and upgrade nodes"`,
    ),
    details: {vmid, node},
  })
}

/** Returns why a guest must not be overwritten now. */
export function refusalInPlace(
  target: Guest,
  config: Readonly<Record<string, unknown>>,
  saved: SavedConfig,
  running: boolean,
  {backup, request, volumes}: Pick<PreparedRestore, 'backup' | 'request' | 'volumes'>,
): Failure | undefined {
  const {backup: named, safetyCopy, stop} = request
  const label = guestLabel(target)
  const details = {vmid: target.vmid, node: target.node}
  // Backups are looked up by VMID, so a name with a date can also find the backups of an earlier guest with that VMID.
  if (named !== backup.volume && !isBackupOf(target.type, config, saved.values, backup.time)) {
    const isFormer = vmCreationTime(config) > Date.parse(backup.time)
    const why = isFormer
      ? `the backup is from an earlier ${guestNoun(target.type)} with the same VMID`
      : `the backup is of another guest with VMID ${target.vmid}`
    return failure('conflict', `cannot overwrite ${label}: ${why}`, {
      hint: otherGuestHint(backup.volume),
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

  const lost = erasedVolumes(volumes).filter(({unsaved}) => unsaved)
  if (safetyCopy && lost.length > 0) return notInSafetyCopy(target, backup.volume, lost)

  if (running && !stop) {
    return failure('conflict', `cannot overwrite ${label}: it is running`, {
      hint: 'Add --stop, or shut it down first',
      details: {...details, reason: 'is-running'},
    })
  }

  return undefined
}

/** Refuses to overwrite a guest with a doubtful backup that the user has not named. */
export function newestInDoubt(target: Guest, {volume}: Backup, doubt: string): Failure {
  const {node, vmid} = target
  return failure('refused', `cannot overwrite ${guestLabel(target)} with its newest backup: ${doubt}`, {
    hint: sentences(
      prose`Choose another backup by its volume ID: ${homelab`proxmox backup list ${vmid}`}`,
      prose`To use this one anyway: ${homelab`proxmox backup restore ${volume} --in-place --stop`}`,
    ),
    details: {vmid, node, volume, reason: 'backup-in-doubt'},
  })
}

/** Says how to restore a backup that is not of the guest that has its VMID now. */
export function otherGuestHint(volume: string): Prose {
  return sentences(
    prose`Restore a copy: ${homelab`proxmox backup restore ${volume} --as NAME`}`,
    prose`To overwrite it: ${homelab`proxmox backup restore ${volume} --in-place`}`,
  )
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

/**
 * Says how to put a container's safety copy back if its pool is full, where a restore in place cannot work.
 * @param copy a safety copy that holds all volumes of the container
 */
export function recreateHint({node, pool, status, vmid}: Guest, copy: string, starts: boolean): Prose {
  const force = status === 'stopped' ? [] : ['--force']
  const inPool = pool === undefined ? [] : ['--pool', pool]
  const start = starts ? ['--start'] : []
  return sentences(
    prose`The safety copy holds all volumes of the container. To make space for it, delete the container: ${homelab`proxmox lxc delete ${vmid} ${force}`}`,
    prose`Then restore the previous state: ${homelab`proxmox backup restore ${copy} --vmid ${vmid} --node ${node} ${inPool} ${start}`}`,
  )
}

function notInSafetyCopy(target: Guest, archive: string, lost: readonly VolumeFate[]): Failure {
  const {node, type, vmid} = target
  const labels = lost.map((volume) => volumeLabel(volume)).join(', ')
  const keys = compact(lost.map(({key}) => key))
  const detach = keys.map((key) => homelab`proxmox vm disk detach ${vmid} ${key}`)
  // The restore of a container also erases its detached volumes.
  const rescue =
    type === 'qemu'
      ? prose`To keep the data, detach it first: ${joinProse(detach, '; ')}`
      : 'To keep the data, lend it to another container during the restore: see "Disks that no backup holds" in the guide to Proxmox backups'
  return failure(
    'refused',
    `cannot overwrite ${guestLabel(target)}: this deletes ${labels}, which the safety copy does not include`,
    {
      hint: sentences(
        'Restore a copy: --as NAME',
        rescue,
        prose`To delete the data: ${homelab`proxmox backup restore ${archive} --in-place --no-safety-copy`}`,
      ),
      details: {vmid, node, reason: 'not-in-safety-copy', disks: keys},
    },
  )
}
