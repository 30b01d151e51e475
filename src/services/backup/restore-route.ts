import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {hasOnNode} from '../../domain/access/privileges.js'
import {ungrantedRanges} from '../../domain/backup/id-maps.js'
import {
  hostPath,
  nodeAccess,
  passedThroughDisks,
  PRIVILEGED,
  rootDeletions,
  rootSettings,
  settingNames,
  virtualPorts,
} from '../../domain/backup/root-settings.js'
import {parseSavedConfig, type SavedConfig} from '../../domain/backup/saved-config.js'
import {failure, type Failure} from '../../domain/failure.js'
import type {GuestType} from '../../domain/guest.js'
import {isRiskyRawKey, withoutHarmlessLines} from '../../domain/raw-lxc-keys.js'
import {nodeCommand} from '../../domain/shell/node-commands.js'
import {joinProse, inSequence, prose, runOn, type Advice} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import type {Pve} from '../../repositories/pve.js'
import {compareReleases, ReleaseGate} from '../access/release.js'
import {
  isRootLogin,
  missingPath,
  optionWords,
  setArgv,
  shellObstacle,
  wordOf,
  withSshHint,
  type NodeShell,
  type ShellObstacle,
} from '../node/node-shell.js'

type Parameters = Readonly<Record<string, boolean | number | string>>

/** How a guest can be restored with all its settings. */
export type RestoreRoute =
  | {readonly via: 'api'}
  | ({readonly via: 'ssh'} & RootRestore)
  | ({readonly via: 'refused'; readonly failure: Failure} & RootRestore)

interface RootRestore {
  /** The `key: value` lines that the login cannot restore. */
  readonly needs: readonly string[]
  /** All lines that give the guest access to the node. A plan must show them, because they come from the backup. */
  readonly nodeAccess: readonly string[]
  /** The equivalent command for a root shell on the node. */
  readonly command: Advice
}

interface RouteOptions {
  /** The volume and VMID to show in the command. Both default to placeholders. */
  readonly volume?: string
  readonly vmid?: number
  /** Further parameters of the restore request. They replace saved settings. */
  readonly parameters?: Parameters
  /** The disks that are attached after the restore. Default: the disks of the node that the backup leaves out. */
  readonly attach?: SavedConfig['values']
  /** Keys that are removed after the restore. `lxc` stands for all risky raw LXC options. */
  readonly without?: readonly string[]
  /** Refuses a container that would lack the user or working directory of its image, instead of restoring the rest. */
  readonly needsInitOptions?: boolean
}

const NO_SSH: ShellObstacle = {reason: 'SSH is not used for this restore'}

/** The options of `qmrestore`. `qm create --archive` also accepts settings. */
const QMRESTORE_OPTIONS = new Set([
  'allow-identity-mismatch',
  'bwlimit',
  'force',
  'live-restore',
  'pool',
  'storage',
  'unique',
])

/**
 * Decides how to restore a guest, without reading its archive or changing anything. SSH is only tried if the login is not enough,
 * or to check an ID map.
 * @param savedConfig the configuration in the backup, as text or parsed
 * @returns a failure only if the API cannot be read
 */
export function restoreRoute(
  pve: Pve,
  type: GuestType,
  savedConfig: SavedConfig | string,
  node: string,
  ssh: NodeShell | undefined,
  {attach, needsInitOptions, parameters = {}, vmid, volume = 'ARCHIVE', without = []}: RouteOptions = {},
): ResultAsync<RestoreRoute, Failure> {
  const saved = typeof savedConfig === 'string' ? parseSavedConfig(savedConfig) : savedConfig
  const overrides = Object.entries(parameters).map(([key, value]) => [key, wordOf(value)] as const)
  const values = {...saved.values, ...Object.fromEntries(overrides)}
  const kept = withoutKeys(values, without)
  const removed = rootDeletions(type, {...values, ...virtualPorts(values, without)}, without)
  const lines = [...rootSettings(type, kept), ...removed.map((key) => `${key}: ${values[key]}`)]
  return safeTry(async function* () {
    // Harmless options are added afterwards, because a restore as root would accept every other key of the archive too.
    const needs = yield* settingsNeedingRoot(pve, withoutHarmlessLines(lines))
    const id = vmid ?? 'VMID'
    const disks = attach ?? (type === 'qemu' ? passedThroughDisks(kept) : {})
    const changes = {...disks, ...(removed.length > 0 && {delete: removed.join(',')})}
    const onNode = runOn('node', node)
    let command = onNode`${restoreArgv(type, volume, id, parameters)}`
    if (Object.keys(changes).length > 0) command = inSequence(command, onNode`${setArgv(type, id, changes)}`)

    const root = {needs, nodeAccess: nodeAccess(type, kept), command}
    const initLines = needsInitOptions ? lines.filter((line) => line.startsWith('lxc.init.')) : []
    const required = [...needs, ...(yield* settingsNeedingRoot(pve, initLines))]
    const findObstacle = () => (needs.length > 0 ? rootObstacle(pve, node, ssh) : initObstacle(node, ssh))
    const obstacle = required.length === 0 ? undefined : await findObstacle()
    if (obstacle !== undefined) {
      return ok<RestoreRoute>({via: 'refused', failure: rootOnly({...root, needs: required}, node, obstacle), ...root})
    }

    const unmapped = await missingIdRanges(kept['lxc.idmap'], node, ssh)
    if (unmapped !== undefined) return ok<RestoreRoute>({via: 'refused', failure: unmapped, ...root})
    if (needs.length === 0) return ok<RestoreRoute>({via: 'api'})

    // Proxmox VE notices a missing folder only after it has deleted the container that the restore replaces.
    for (const [key, value] of type === 'lxc' ? Object.entries(kept) : []) {
      const path = hostPath(key, value)
      if (path !== undefined && (await ssh?.(node, nodeCommand('testPath', path)))?.isOk() !== true) {
        return ok<RestoreRoute>({via: 'refused', failure: missingPath(key, path, node), ...root})
      }
    }

    return ok<RestoreRoute>({via: 'ssh', ...root})
  })
}

/**
 * Returns the lines of `rootSettings` that the login cannot restore through the API. Fails only if an API request
 * fails.
 */
export function settingsNeedingRoot(pve: Pve, lines: readonly string[]): ResultAsync<readonly string[], Failure> {
  return safeTry(async function* () {
    if (lines.length === 0 || (await isRootLogin(pve))) return ok([])
    if (!lines.includes(PRIVILEGED)) return ok(lines)

    const release = yield* pve.service(ReleaseGate).release()
    const own = (yield* pve.repository(AccessRepository).permissions('/'))['/']
    const isAllowed = compareReleases(release, '9.0') < 0 || Object.hasOwn(own ?? {}, 'Sys.Modify')
    return ok(isAllowed ? lines.filter((line) => line !== PRIVILEGED) : lines)
  })
}

/** Returns why a restore cannot run as root on a node, or undefined if it can. Opens one SSH connection. */
export async function rootObstacle(
  pve: Pve,
  node: string,
  ssh: NodeShell | undefined,
): Promise<ShellObstacle | undefined> {
  if (ssh === undefined) return NO_SSH

  const obstacle = await shellObstacle(node, ssh)
  if (obstacle !== undefined) return obstacle

  const permissions = await pve.repository(AccessRepository).permissions(`/nodes/${node}`)
  const seesTasks = permissions.isErr() || hasOnNode(permissions.value, node, 'Sys.Audit')
  return seesTasks ? undefined : {reason: `the login needs Sys.Audit on /nodes/${node} to follow a restore over SSH`}
}

/** Returns why a container's init options cannot be added on a node. Opens one SSH connection. */
async function initObstacle(node: string, ssh: NodeShell | undefined): Promise<ShellObstacle | undefined> {
  return ssh === undefined ? NO_SSH : shellObstacle(node, ssh.forInitOptions ?? ssh)
}

/** Returns the values without some keys. `lxc` stands for all risky raw LXC options. */
export function withoutKeys(values: SavedConfig['values'], keys: readonly string[]): SavedConfig['values'] {
  const isDropped = (key: string): boolean => keys.includes(key) || (isRiskyRawKey(key) && keys.includes('lxc'))
  return Object.fromEntries(Object.entries(values).filter(([key]) => !isDropped(key)))
}

/** Returns the command that does on a node what the restore request does. */
export function restoreArgv(type: GuestType, volume: string, vmid: number | string, parameters: Parameters): string[] {
  const [id, options] = [String(vmid), optionWords(parameters)]
  if (type === 'lxc') return ['pct', 'restore', id, volume, ...options]
  return Object.keys(parameters).every((key) => QMRESTORE_OPTIONS.has(key))
    ? ['qmrestore', volume, id, ...options]
    : ['qm', 'create', id, '--archive', volume, ...options]
}

function rootOnly({command, needs}: RootRestore, node: string, obstacle: ShellObstacle): Failure {
  return failure('permission', `only root@pam can restore ${settingNames(needs)}, and ${obstacle.reason}`, {
    hint: withSshHint(
      obstacle.hint,
      prose`Allow SSH as root to ${node}, or log in as root@pam with a password. Or run on ${node}, while the guest is stopped: ${command}`,
    ),
    details: {reason: 'root-only', node, settings: needs, command: String(command)},
  })
}

/**
 * Checks that the node grants root the IDs in a container's `lxc.idmap`, because Proxmox VE cannot unpack the container
 * otherwise. A fresh installation grants only the default range. Unreadable files are skipped.
 */
async function missingIdRanges(idmap: string | undefined, node: string, ssh?: NodeShell): Promise<Failure | undefined> {
  if (idmap === undefined || ssh === undefined) return undefined

  const commands: Advice[] = []
  for (const kind of ['u', 'g'] as const) {
    const file = `/etc/sub${kind}id`
    const granted = await ssh(node, nodeCommand('readIdRanges', file))
    if (granted.isErr()) break

    commands.push(
      ...ungrantedRanges(idmap, kind, granted.value).map((range) => runOn('node', node)`echo root:${range} >> ${file}`),
    )
  }

  if (commands.length === 0) return undefined
  return failure('refused', `lxc.idmap uses IDs that /etc/subuid or /etc/subgid of ${node} does not grant to root`, {
    hint: prose`Run on ${node}, then try again: ${joinProse(commands, '; ')}`,
    details: {reason: 'missing-id-range', node},
  })
}
