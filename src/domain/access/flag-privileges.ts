import type {ParsedCommandLine} from './command-line.js'
import {inRelease} from './command-privileges.js'

/** Privileges that some commands need in addition to their recorded ones. */
interface FlagRule {
  /** The commands, without `proxmox`. */
  readonly commands: readonly string[]
  /** The rule applies only with one of these flags or settings, such as `cores=`. Aliases must be listed too. */
  readonly with?: readonly string[]
  /** The rule does not apply with this flag. */
  readonly without?: string
  readonly grants: readonly string[]
}

const CHOOSE_NODE = ['/nodes Sys.Audit', '/storage Datastore.Audit']
const ALLOCATE_DISK = ['/storage Datastore.AllocateSpace', '/vms VM.Config.Disk']
const RETENTION = [
  '--keep',
  '--keep-last',
  '--keep-hourly',
  '--keep-daily',
  '--keep-weekly',
  '--keep-monthly',
  '--keep-yearly',
]
const GUEST_OPTIONS = ['CDROM', 'Cloudinit', 'CPU', 'Disk', 'HWType', 'Memory', 'Network', 'Options']

const SET_VM = ['vm config set', 'vm set']
const CLOUD_INIT_SETTINGS = [
  ...'cicustom cipassword citype ciupgrade ciuser nameserver searchdomain sshkeys'.split(' '),
  ...Array.from({length: 32}, (_, index) => `ipconfig${index}`),
].map((key) => `${key}=`)

const RULES: readonly FlagRule[] = [
  {commands: ['acl remove'], with: ['--dry-run', '--if-exists'], grants: ['/access Sys.Audit']},
  // The recorded use covers only `--type storage`.
  {commands: ['cluster resources'], grants: ['/nodes Sys.Audit', '/vms VM.Audit']},
  {commands: ['job create', 'job set'], with: RETENTION, grants: ['/storage Datastore.Allocate']},
  {commands: ['job set'], with: ['--all', '--exclude', '--unset', '--delete'], grants: ['/vms VM.Audit']},
  {commands: ['lxc clone', 'vm clone'], with: ['--node', '--target'], grants: CHOOSE_NODE},
  {commands: ['lxc clone', 'vm clone'], with: ['--storage'], grants: ['/storage Datastore.Audit']},
  {
    // These flags can name any option.
    commands: ['lxc config set', 'lxc set', 'vm config set', 'vm set'],
    with: ['--revert', '--unset', '--delete'],
    grants: ['/sdn SDN.Use', ...GUEST_OPTIONS.map((group) => `/vms VM.Config.${group}`)],
  },
  {commands: ['lxc migrate'], with: ['--target-storage'], grants: ALLOCATE_DISK},
  {commands: ['lxc migrate', 'vm migrate'], without: '--to', grants: CHOOSE_NODE},
  {
    commands: ['lxc migrate', 'node drain', 'node return', 'vm migrate'],
    with: ['--delete-series'],
    grants: ['/vms VM.Snapshot'],
  },
  {commands: ['network create'], with: ['--apply'], grants: ['/nodes Sys.Audit']},
  {commands: ['network create'], with: ['--if-not-exists'], grants: ['/sdn SDN.Audit']},
  // The recorded use of these flags had no guest to migrate.
  {commands: ['node drain'], with: ['--blocked', '--yes'], grants: [...CHOOSE_NODE, '/vms VM.Migrate']},
  {commands: ['node drain'], with: ['--plan'], grants: ['/pool Pool.Audit', '/sdn SDN.Audit']},
  {commands: ['node services'], with: ['--down'], grants: ['/ Sys.Audit']},
  {commands: ['placement explain'], with: ['--with-local-disks'], grants: ['/storage Datastore.Audit']},
  {commands: ['pool create'], with: ['--if-not-exists'], grants: ['/pool Pool.Audit']},
  {commands: ['sdn subnet delete'], with: ['--if-exists'], grants: ['/sdn SDN.Audit']},
  {commands: ['storage usage'], with: ['--by-guest'], grants: ['/vms VM.Audit']},
  // A template gets a user and DHCP. Since 9.3, VM.Config.Network no longer covers them.
  {commands: ['template build'], grants: ['/vms VM.Config.Cloudinit']},
  // A login can pass on the grants of those who clone a template if it has their privileges.
  {commands: ['template build'], with: ['--replace', '--keep-old'], grants: ['/pool Pool.Audit', '/vms VM.Clone']},
  {commands: ['user create'], with: ['--on'], grants: ['/vms Permissions.Modify', '/vms VM.Audit']},
  {commands: ['user create'], with: ['--role'], without: '--on', grants: ['/ Permissions.Modify']},
  {commands: SET_VM, with: CLOUD_INIT_SETTINGS, grants: ['/vms VM.Config.Cloudinit']},
  // Proxmox VE checks these two since 9.3.
  {
    commands: [...SET_VM, 'vm cloudinit set'],
    with: ['--cicustom', 'cicustom='],
    grants: ['/storage Datastore.AllocateSpace'],
  },
  {commands: ['vm set'], with: ['--startup'], grants: ['/ Sys.Modify', '/vms VM.Config.Options']},
  {commands: ['lxc set'], with: ['--startup'], grants: ['/vms VM.Config.Options']},
  {commands: SET_VM, with: ['template='], grants: ['/vms VM.Allocate', '/vms VM.Config.Options']},
  {commands: ['vm disk attach'], with: ['--bus'], grants: ['/vms VM.Config.Disk']},
  {
    // These flags apply to an OVA file that is uploaded or downloaded first.
    commands: ['vm import'],
    with: ['--checksum', '--image-storage'],
    grants: ['/ Sys.Audit', '/nodes Sys.AccessNetwork', '/storage Datastore.AllocateTemplate'],
  },
  // From the API's documentation of `todisk`. The simulator does not check this.
  {commands: ['vm suspend'], with: ['--disk'], grants: ALLOCATE_DISK},
]

/**
 * Returns the privileges that the flags of a command line need, and that its recorded uses lack.
 * @param release release of the server, e.g. `9.1`
 */
export function flagGrants(line: ParsedCommandLine, release: string): readonly string[] {
  const grants = RULES.filter((rule) => applies(rule, line)).flatMap((rule) => rule.grants)
  return inRelease(grants, release)
}

function applies(rule: FlagRule, {command, options}: ParsedCommandLine): boolean {
  if (!rule.commands.includes(command.replace(/^proxmox /, ''))) return false
  if (rule.without !== undefined && options.includes(rule.without)) return false
  return rule.with?.some((flag) => options.includes(flag)) ?? true
}
