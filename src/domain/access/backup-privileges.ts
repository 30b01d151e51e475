import {compact} from '../compact.js'
import {dictionary} from '../dictionary.js'
import type {ParsedCommandLine} from './command-line.js'
import {inRelease} from './command-privileges.js'
import {optionGrants} from './creation-privileges.js'

type Rule = (line: ParsedCommandLine, release: string) => readonly string[]

const onGuests = (...names: string[]): string[] => names.map((name) => `/vms VM.${name}`)
const hasAny = ({options}: ParsedCommandLine, ...flags: string[]): boolean =>
  flags.some((flag) => options.includes(flag))

const CREATE_BACKUPS = ['/storage Datastore.AllocateSpace', '/vms VM.Backup']
/** Proxmox VE requires the same privileges to list, read, change and delete backups. */
const ACCESS_BACKUPS = [...CREATE_BACKUPS, '/storage Datastore.Audit']
/** The cluster status has the addresses for SSH. */
const TRANSFER_BACKUPS = [...ACCESS_BACKUPS, '/ Sys.Audit']
const RESTORE_BACKUPS = [
  ...ACCESS_BACKUPS,
  // To choose a node, and to follow a restore over SSH.
  '/nodes Sys.Audit',
  '/sdn SDN.Use',
  // The request lists a container's volumes, and a VM's missing ISO image is ejected.
  ...onGuests('Config.Disk', 'Config.CDROM'),
]

const RULES = dictionary<Rule>({
  'proxmox backup audit': () => [...ACCESS_BACKUPS, '/ Sys.Audit', '/mapping Mapping.Audit'],
  'proxmox backup config': () => ACCESS_BACKUPS,
  'proxmox backup delete': () => ACCESS_BACKUPS,
  'proxmox backup download': () => TRANSFER_BACKUPS,
  'proxmox backup files': () => ACCESS_BACKUPS,
  'proxmox backup list': () => ACCESS_BACKUPS,
  'proxmox backup notes': () => ACCESS_BACKUPS,
  'proxmox backup protect': () => ACCESS_BACKUPS,
  'proxmox backup prune': () => ACCESS_BACKUPS,
  'proxmox backup restore': restoreGrants,
  'proxmox backup run': runGrants,
  'proxmox backup show': () => ACCESS_BACKUPS,
  'proxmox backup test': testGrants,
  'proxmox backup upload': () => TRANSFER_BACKUPS,
  'proxmox snapshot create': () => onGuests('Snapshot'),
  'proxmox snapshot delete': () => onGuests('Snapshot'),
  'proxmox snapshot diff': () => [],
  'proxmox snapshot list': () => [],
  'proxmox snapshot prune': () => onGuests('Snapshot'),
  // A running guest is started again. With --no-start, a VM that resumes from its saved memory is stopped.
  'proxmox snapshot rollback': () => onGuests('Snapshot', 'PowerMgmt'),
  'proxmox snapshot show': () => [],
})

/**
 * Returns the privileges of a backup or snapshot command, e.g. `/vms VM.Backup`, or undefined for other commands. They
 * cover VMs and containers in any state, but not the restore of mapped devices and privileged containers.
 * @param release release of the server, e.g. `9.1`
 */
export function backupGrants(line: ParsedCommandLine, release: string): readonly string[] | undefined {
  const rule = RULES[line.command]
  if (rule === undefined) return undefined

  return inRelease(['/vms VM.Audit', ...rule(line, release)], release)
}

function runGrants(line: ParsedCommandLine): readonly string[] {
  const grants = [...CREATE_BACKUPS]
  // vzdump treats `bwlimit` as a system-wide setting. A restore does not.
  if (hasAny(line, '--bandwidth')) grants.push('/ Sys.Modify')
  return grants
}

function restoreGrants(line: ParsedCommandLine): readonly string[] {
  const grants = [...RESTORE_BACKUPS]
  const isInPlace = hasAny(line, '--in-place')
  // A failed in-place restore can delete a container, which is then created again from its safety copy.
  if (!isInPlace || !hasAny(line, '--no-safety-copy')) grants.push('/vms VM.Allocate')
  if (!isInPlace || hasAny(line, '--bridge', '--no-keep-network')) grants.push('/vms VM.Config.Network')
  if (!isInPlace || hasAny(line, '--tag', '--on-boot', '--no-on-boot', '--set')) grants.push('/vms VM.Config.Options')
  if (hasAny(line, '--start', '--stop', '--live')) grants.push('/vms VM.PowerMgmt')
  if (hasAny(line, '--cores')) grants.push('/vms VM.Config.CPU')
  if (hasAny(line, '--memory')) grants.push('/vms VM.Config.Memory')

  const keys = compact(line.args.map((word) => /^(?:--set=)?([a-z][\w-]*)=/.exec(word)?.[1]))
  return [...grants, ...keys.flatMap((key) => optionGrants(key))]
}

function testGrants(line: ParsedCommandLine, release: string): readonly string[] {
  const agent = hasAny(line, '--exec') ? ['GuestAgent.Audit', 'GuestAgent.Unrestricted'] : ['GuestAgent.Audit']
  return [
    ...RESTORE_BACKUPS,
    // To find the jobs that would back up a test guest.
    '/ Sys.Audit',
    ...onGuests('Allocate', 'Console', 'PowerMgmt'),
    ...onGuests('Config.CPU', 'Config.HWType', 'Config.Memory', 'Config.Network', 'Config.Options'),
    ...(Number.parseInt(release) >= 9 ? onGuests(...agent) : onGuests('Monitor')),
  ]
}
