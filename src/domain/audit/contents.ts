/** Question 3: is everything in the backup? */

import {isAutopilotDisk} from '../backup/autopilot-disk.js'
import {excludedDisks} from '../backup/coverage.js'
import {asSavedValues, PRIVILEGED, rootSettings, settingNames} from '../backup/root-settings.js'
import {compact} from '../compact.js'
import {attachCommand} from '../device/disk-rules.js'
import {readDisk, type DiskLine} from '../device/disks.js'
import {isOutcomeUnknown} from '../failure.js'
import {commandTopic, type Guest, type GuestType} from '../guest.js'
import {homelab, inSequence, joinProse, prose} from '../text/advice.js'
import {naturalOrder} from '../text/natural-order.js'
import {shellWord} from '../text/shell-words.js'
import {workingJobs} from './coverage.js'
import {dataDisks, dataFolders, disksIn, isSystemPath} from './disks.js'
import {newestGood, type AuditedJob, type AuditFacts, type GuestConfig, type GuestFacts} from './facts.js'
import {backUpNow, problem, warning, type Fault} from './finding.js'
import {ignoreRuleText, ruleFor} from './ignore.js'
import {sshAddressOf} from './whereabouts.js'

export function contentFaults(subject: GuestFacts, facts: AuditFacts): Fault[] {
  const {config} = subject
  if (config === undefined) return []
  return [
    ...excludedFaults(subject, config),
    ...unsavedFaults(subject, config),
    ...excludedPathFaults(subject, facts),
    ...hostDataFaults(subject, config, facts),
    ...rootFaults(subject, config),
  ]
}

function excludedFaults(subject: GuestFacts, config: GuestConfig): Fault[] {
  const {backups, guest} = subject
  const {type} = guest
  const disks = leftOutDisks(type, config)
  const keys = disks.filter(({kind}) => kind !== 'unused').map(({key}) => key)
  if (keys.length > 0 && savedDisks(type, config).length === 0) {
    const reason = `backups contain no disk, because the backup option is off for ${keys.join(', ')}`
    return [problem('no-disks', reason, includeDisks(guest, config, keys))]
  }

  const hasGap = backups.some(({unreadable}) => unreadable !== undefined && isOutcomeUnknown(unreadable))
  const unchecked = hasGap ? [warning('not-checked', 'the disks in earlier backups cannot be read')] : []
  return disks.flatMap((disk) => {
    const fault = omittedDiskFault(subject, config, disk)
    if (fault?.severity === 'problem') return fault
    return isAutopilotDisk(guest, disk) ? [] : [...compact([fault]), ...unchecked]
  })
}

/** The fault for one of `leftOutDisks`. None for the autopilot's own, or for a detached one that no backup ever had. */
export function omittedDiskFault(subject: GuestFacts, config: GuestConfig, disk: DiskLine): Fault | undefined {
  const {backups, guest, service} = subject
  const fault = leftOutFault(guest, config, disk)
  const isRemembered = fault.paths?.some((path) => service?.droppedDisks.includes(path))
  if (isRemembered || backups.some(({saved = {}}) => wasSaved(guest.type, config, disk, saved))) {
    return asDroppedOut(fault, guest.vmid, service !== undefined)
  }

  return isAutopilotDisk(guest, disk) || disk.kind === 'unused' ? undefined : fault
}

function leftOutFault(guest: Guest, config: GuestConfig, {key, kind, volume}: DiskLine): Fault {
  // The next detached disk can get the same key, so the volume names this one.
  if (kind === 'unused') {
    return warning('disk-excluded', 'backups leave out detached disks', {
      advice: 'It may hold the only copy of its data. Attach it again if you need that data.',
      fix: () => attachCommand(guest.type, guest.vmid, volume),
      paths: [volume],
    })
  }

  const remedy = includeDisks(guest, config, [key])
  return warning('disk-excluded', 'backups leave out disks whose backup option is off', {...remedy, paths: [key]})
}

/** Keeps the reason, so that the disk's ignore rule still applies when the earlier backups have expired. */
function asDroppedOut(fault: Fault, vmid: number, isService: boolean): Fault {
  const rule = ignoreRuleText(ruleFor(fault, String(vmid)))
  const advice = [
    'This disk was in earlier backups.',
    fault.advice,
    // The autopilot has a command for that.
    !isService && `If this is intended, ignore ${shellWord(rule)}.`,
  ]
  return {...fault, severity: 'problem', cause: rule, advice: joinProse(advice, ' ')}
}

/** The guest's disks that are detached, or whose backup option is off. */
export function leftOutDisks(type: GuestType, config: GuestConfig): DiskLine[] {
  const excluded = new Set(excludedDisks(type, config).map(({key}) => key))
  return disksIn(type, config)
    .filter(({key, kind}) => kind === 'unused' || (kind !== 'bind' && excluded.has(key)))
    .sort((a, b) => naturalOrder(a.key, b.key))
}

/** True if a backup with the configuration `saved` contains this disk of `config`. */
export function wasSaved(type: GuestType, config: GuestConfig, disk: DiskLine, saved: GuestConfig): boolean {
  const attached = disksIn(type, config).filter(({kind}) => kind !== 'unused')
  return savedDisks(type, saved).some((earlier) => {
    // A move to another storage keeps the key, and can leave the old volume behind as a detached disk.
    const current =
      attached.find(({volume}) => volume === earlier.volume) ??
      attached.find(({key, storage}) => key === earlier.key && storage !== undefined)
    return current === undefined ? earlier.volume === disk.volume : current.key === disk.key
  })
}

function includeDisks(
  {type, vmid}: Guest,
  config: GuestConfig,
  keys: readonly string[],
): Pick<Fault, 'advice' | 'fix'> {
  // Only root may change a physical disk, and its image could fill the backup storage.
  const virtual = keys.filter((key) => !readDisk(type, key, String(config[key])).volume.startsWith('/dev/'))
  const [first, ...others] = virtual
  if (first === undefined) return {advice: 'Back up the files on physical disks from inside the VM.'}

  const include = (guest: string, key: string) =>
    homelab`proxmox ${commandTopic(type)} disk set ${guest} ${key} --backup`
  return {
    advice: type === 'lxc' ? 'The fix takes effect when the container restarts.' : undefined,
    // The command takes one guest. With the VMID as the default, `findingsOf` does not merge the faults of several.
    fix: ([guest = String(vmid)]) => inSequence(include(guest, first), ...others.map((key) => include(guest, key))),
  }
}

function unsavedFaults(subject: GuestFacts, config: GuestConfig): Fault[] {
  const {type} = subject.guest
  const newest = newestGood(subject)
  if (newest?.saved === undefined) return []

  const missing = unsavedDisks(type, config, newest.saved)
  if (missing.length === 0) return []

  const fix = backUpNow(newest.storage)
  if (savedDisks(type, newest.saved).length === 0) {
    return [problem('no-disks', 'the newest backup contains no disk', {fix})]
  }

  const hasDroppedOut = (disk: DiskLine) => subject.backups.some(({saved = {}}) => wasSaved(type, config, disk, saved))
  const report = missing.some(hasDroppedOut) ? problem : warning
  return [
    report('disk-not-in-backup', `the newest backup does not contain ${missing.map(({key}) => key).join(', ')}`, {
      fix,
    }),
  ]
}

/** The disks that the next backup will contain, and a backup with the configuration `saved` does not. */
export function unsavedDisks(type: GuestType, config: GuestConfig, saved: GuestConfig): DiskLine[] {
  const earlier = savedDisks(type, saved)
  // A disk keeps its key when it moves to another storage, and its volume when it moves to another bus.
  // Disks do not shrink, so a smaller one with the same key is new.
  const isSame = (disk: DiskLine, {key, sizeBytes = 0, volume}: DiskLine): boolean =>
    volume === disk.volume || (key === disk.key && sizeBytes <= (disk.sizeBytes ?? Infinity))
  return savedDisks(type, config).filter((disk) => !earlier.some((old) => isSame(disk, old)))
}

/** A second job without `exclude-path` saves everything. */
function excludedPathFaults({guest}: GuestFacts, facts: AuditFacts): Fault[] {
  if (guest.type !== 'lxc') return []

  const byJob = workingJobs(guest, facts).map(excludedPathsOf)
  return byJob.length === 0 || byJob.some((paths) => paths.length === 0) ? [] : [excludedPathFault(byJob.flat())]
}

/** The paths in a job's `exclude-path` that may hold data. */
export function excludedPathsOf({excludedPaths = []}: AuditedJob): string[] {
  return excludedPaths.filter((path) => !isSystemPath(path))
}

export function excludedPathFault(paths: readonly string[]): Fault {
  const advice =
    'If these paths hold data, such as Docker volumes, narrow exclude-path in the job or in /etc/vzdump.conf.'
  return warning('path-excluded', 'backups leave out the paths in exclude-path', {advice, paths})
}

function hostDataFaults(subject: GuestFacts, config: GuestConfig, facts: AuditFacts): Fault[] {
  const {controllers, guest} = subject
  const mounts = dataDisks(guest.type, config).filter(({kind}) => kind === 'bind')
  return [
    ...mounts.map((mount) => bindMountFault(mount, subject, facts)),
    ...dataFolders(config).map((name) => nodeFolderFault(name, subject, facts)),
    ...controllers.map(controllerFault),
  ]
}

export function bindMountFault({options, volume}: DiskLine, subject: GuestFacts, facts: AuditFacts): Fault {
  const fault = nodeFolderFault(volume, subject, facts)
  if (options['backup'] !== true) return fault
  return {...fault, severity: 'problem', reason: 'backup=1 has no effect on bind mounts, so no backup contains them'}
}

/** @param name a path, or a virtiofs key */
export function nodeFolderFault(name: string, {guest, mappedFolders}: GuestFacts, facts: AuditFacts): Fault {
  const folder = mappedFolders?.get(name) ?? name
  const host = sshAddressOf(guest.node, facts)
  const advice =
    folder.startsWith('/') && !folder.startsWith('/dev/')
      ? prose`Back up each folder from its node: ${homelab`autopilot add folder ${folder} --host ${host}`}.`
      : 'Back up these files from inside the guest.'
  return warning('host-data', 'no backup contains what is mounted from the node', {advice, paths: [name]})
}

export function controllerFault(key: string): Fault {
  return warning('host-data', `no backup contains the disks on the passed-through controller ${key}`, {
    advice: 'Back them up from inside the VM.',
  })
}

function rootFaults({guest}: GuestFacts, config: GuestConfig): Fault[] {
  // Any login with Sys.Modify can restore a privileged container.
  const lines = rootSettings(guest.type, asSavedValues(config)).filter((line) => line !== PRIVILEGED)
  const names = new Set(lines.map((line) => settingNames([line])))
  // Every container from an OCI image has a stop signal, and runs without it.
  names.delete('lxc.signal.halt')
  const advice =
    'Make sure that you have SSH access as root to the nodes, or the password of root@pam. Then ignore this finding.'
  return [...names].map((name) =>
    warning('restore-needs-root', 'only root@pam can restore some settings', {advice, paths: [name]}),
  )
}

/** The data disks that a backup with this configuration contains. */
export function savedDisks(type: GuestType, config: GuestConfig): DiskLine[] {
  const excluded = new Set(excludedDisks(type, config).map(({key}) => key))
  return disksIn(type, config).filter(({key, kind}) => ['disk', 'mount', 'rootfs'].includes(kind) && !excluded.has(key))
}
