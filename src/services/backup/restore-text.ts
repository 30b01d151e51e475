import {parseBackupVolume} from '../../domain/backup/backup.js'
import {differenceText} from '../../domain/backup/differences.js'
import {neededVolumes} from '../../domain/backup/volume-fates.js'
import {volumeLabel, volumeSteps} from '../../domain/backup/volume-text.js'
import {guestNameOrId, commandTopic, guestLabel, type Guest} from '../../domain/guest.js'
import {INIT_KEYS} from '../../domain/raw-lxc-keys.js'
import {homelab, joinProse, prose, type Prose} from '../../domain/text/advice.js'
import {formatTimeWithZone} from '../../domain/time/format.js'
import type {PreparedRestore} from './restore-request.js'
import type {RestoredGuest} from './restore.js'
import type {BackupMade} from './verify.js'

/** What the stored and the printed result of a restore have in common. */
interface RestoreFacts extends Omit<RestoredGuest, 'safetyCopy' | 'source'> {
  readonly source: Pick<BackupMade, 'volume'>
  readonly safetyCopy?: Pick<BackupMade, 'volume'>
}

/** The steps of a restore. */
export function restoreSteps(
  prepared: PreparedRestore,
  timeText: (timeMs: number) => string = formatTimeWithZone,
): string {
  const {backup, node, plan, request, route, running, safetyStorage = backup.storage, target, type} = prepared
  const {safetyCopy, start = target !== undefined && running, vmid} = request
  const source = `${backup.volume} (${timeText(new Date(backup.time).getTime())})`
  const label = vmid === undefined ? `${plan.name} with a free VMID` : guestLabel({name: plan.name, type, vmid})
  return [
    ...(target === undefined
      ? [`restore ${label} on ${node} from ${source}`]
      : [
          ...(running ? [stopStep(target)] : []),
          ...(safetyCopy ? [`make a safety copy on ${safetyStorage}`] : []),
          `overwrite ${guestLabel(target)} with ${source}; its snapshots are lost`,
        ]),
    ...(route.via === 'ssh' ? rootSteps(node, route.nodeAccess) : accessSteps(prepared)),
    ...initSteps(prepared),
    ...volumeSteps(prepared.volumes),
    ...(plan.unplugged.length === 0 ? [] : [`disconnect ${plan.unplugged.join(', ')}`]),
    ...(start ? ['start the guest'] : []),
  ].join('\n')
}

/** The question before a restore, with the name that the user has to type; undefined if it needs no confirmation. */
export function restoreQuestion({
  backup,
  space,
  target,
  uploadRisks = [],
}: Partial<PreparedRestore>): {question: string; name?: string} | undefined {
  if (target !== undefined) {
    const risk = space?.mayFill === true ? 'The storage may fill up. ' : ''
    return {question: `${risk}Overwrite ${guestLabel(target)}?`, name: guestNameOrId(target)}
  }

  if (!backup?.uploaded) return undefined

  // No list of risks is complete, so an upload without any needs a confirmation too.
  const found = uploadRisks.length === 0 ? '' : ` Here, ${uploadRisks.join('; ')}.`
  return {question: `An uploaded archive can take over the node.${found} Trust it and restore?`}
}

/** The first step of a restore over a running guest, which may be the VPN gateway or the tunnel that the login uses. */
export function stopStep(guest: Guest): string {
  return `stop ${guestLabel(guest)} on ${guest.node}; your connection to Proxmox VE must survive this`
}

/** Lists the settings that a restore as root takes from the backup, so that the user can review them. */
export function rootSteps(node: string, settings: readonly string[]): string[] {
  const heading = `run the restore as root over SSH; these settings from the backup give the guest access to ${node}:`
  return [heading, ...settings.map((line) => `  ${line}`)]
}

function initSteps({node, plan, route}: PreparedRestore): string[] {
  const keys = INIT_KEYS.filter((key) => key in plan.saved.values)
  if (keys.length === 0 || route.via === 'ssh') return []
  return [`keep ${keys.join(', ')}, if the login is root@pam or SSH to ${node} works`]
}

function accessSteps({node, nodeAccess}: PreparedRestore): string[] {
  if (nodeAccess.length === 0) return []
  return [
    `keep these settings from the backup, which give the guest access to ${node}:`,
    ...nodeAccess.map((line) => `  ${line}`),
  ]
}

export function restoredText(restored: RestoreFacts): Prose {
  const {differences = [], leftOutMounts = [], node, safetyCopy, source, status, unpluggedNics = []} = restored
  const {notes = [], volumes = []} = restored
  const lines = [
    `${guestLabel(restored)} on ${node} restored from ${source.volume}, ${status}`,
    ...(safetyCopy === undefined ? [] : safetyCopyLines(safetyCopy.volume, restored)),
    ...neededVolumes(volumes).map((volume) => `${volumeLabel(volume)} is attached again, and was not changed`),
    ...notes,
    ...unpluggedNics.map((key) => prose`${key} is disconnected; to connect it: ${nicCommand(restored, key)}`),
    ...leftOutMounts.map(({key, source: from}) => `${key} is missing: it mounted ${from} of the node`),
    ...differences.map((difference) => differenceText(difference)),
  ]
  return joinProse(lines, '\n')
}

function safetyCopyLines(volume: string, {earlierSafetyCopy, status}: RestoreFacts): Prose[] {
  const lines = [`safety copy of the previous state: ${volume}`, prose`to restore it: ${undoCommand(volume, status)}`]
  if (earlierSafetyCopy !== undefined) {
    lines.push(prose`to restore the state before the earlier attempt: ${undoCommand(earlierSafetyCopy, status)}`)
  }

  return lines
}

function undoCommand(volume: string, status: string): Prose {
  const stop = status === 'stopped' ? [] : ['--stop']
  const needsTest = parseBackupVolume(volume)?.server === true
  const test = needsTest ? prose`${homelab`proxmox backup test ${volume} --full`}; ` : ''
  return prose`${test}${homelab`proxmox backup restore ${volume} --in-place ${stop}`}`
}

function nicCommand({type, vmid}: RestoreFacts, key: string): Prose {
  return homelab`proxmox ${commandTopic(type)} nic set ${vmid} ${key} --link-up`
}
