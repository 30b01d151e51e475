import {findGuestsByName, type Guest} from '../../../../domain/guest.js'
import type {FileSystemUse} from '../../../../domain/guest/file-systems.js'
import {canIgnore, isDataLoss, isDeletion} from '../../../backup/catalog/findings.js'
import {pathOfSubject} from '../../../backup/changes/wording.js'
import {repairHint} from '../../../backup/findings.js'
import {knownFileSystems} from '../../../backup/guest-disks.js'
import {heldBackups} from '../../../backup/lookup.js'
import {runOfId} from '../../../backup/replica-ids.js'
import type {Autopilot} from '../../../core/autopilot.js'
import type {MissingFolder} from '../../../core/drivers/restorer.js'
import {overlaps} from '../../../core/programs/paths.js'
import {livingGuest, type KnownGuest} from '../../../core/settings/known-guest.js'
import {serviceHost} from '../../../core/settings/location.js'
import {guestSelector, typeLabel, type ServiceSettings} from '../../../core/settings/settings.js'
import {isInCluster, primaryTarget, PRIMARY, targetsOf, type BackupTarget} from '../../../core/settings/target.js'
import type {Backup, StoredFinding} from '../../../core/state/catalog-records.js'
import {restoreFields} from '../selection.js'
import type {ClusterSnapshot} from './cluster-cache.js'
import type {ServiceRow} from './facts.js'

export const THIS_MACHINE = 'this machine'
/**
 * How far Proxmox VE's guest list can lag behind a guest's start or stop. The list is refreshed only every 10 seconds.
 */
const GUEST_LIST_LAG_MS = 15_000
const RECENT_RESTORES = 20

/** The data that pages show about a service in addition to its status. */
interface ServiceContext {
  /** The node or host that runs the service. Undefined if the service's guest was not found in the cluster. */
  readonly node: string | undefined
  readonly isNodeOffline: boolean
  /** The backed-up folders that the config file names. */
  readonly paths: readonly string[]
  /**
   * The Proxmox VE guest that runs the service. Undefined if it was not found, or the service is outside the cluster.
   */
  readonly clusterGuest: Guest | undefined
  readonly fileSystems: readonly FileSystemUse[]
  readonly power: 'running' | 'stopped' | undefined
  /** When the primary destination was last scanned successfully, in ms since 1970. */
  readonly scannedAt: number | undefined
  /**
   * For each unresolved backup problem, by ID: the backup from which the affected data can be restored. That backup is
   * protected from deletion.
   */
  readonly held: ReadonlyMap<string, Backup>
  /** The fields of the restore form for each held backup, by the ID of its finding. */
  readonly restoreFields: ReadonlyMap<string, Readonly<Record<string, string>>>
  /** For each finding about damage in a restic repository, by ID: the service's place in that repository. */
  readonly damagedRepositories: ReadonlyMap<string, BackupTarget>
  /** The IDs of the open findings that a setting can declare intended. */
  readonly ignorable: ReadonlySet<string>
  /** The restore that has brought back the data of each finding since the service's last backup, by finding ID. */
  readonly restored: ReadonlyMap<string, Restored | undefined>
}

type Held = ReturnType<typeof heldBackups>[number]

interface Restored {
  /** The target folder. It is `/` for a restore in place, and undefined if missing files were put back. */
  readonly target: string | undefined
}

export type ServiceView<Row extends ServiceRow = ServiceRow> = Row & ServiceContext

/**
 * Adds display details to each service: its node, whether it is running or muted, and the backups that are kept from
 * deletion. Sends no requests.
 */
export function serviceViews<Row extends ServiceRow>(
  autopilot: Autopilot,
  rows: readonly Row[],
  cluster: ClusterSnapshot,
): ServiceView<Row>[] {
  const {catalog, settings, state} = autopilot
  const services = new Map(settings.services.map((service) => [service.name, service]))
  const knownGuests = state.guests()
  const ignorableFindings = catalog.openFindings().filter((finding) => canIgnore(finding))
  const ignorable = new Set(ignorableFindings.map(({id}) => id))

  const views: ServiceView<Row>[] = []
  for (const row of rows) {
    const service = services.get(row.name)
    if (service === undefined) continue

    const known = livingGuest(knownGuests, row.name)
    const clusterGuest = findGuest(service, cluster.facts?.guests ?? [], known)
    const node = isInCluster(service) ? (clusterGuest ?? known)?.node : (serviceHost(service) ?? THIS_MACHINE)
    const hasHolds = row.findings?.some(({heldRuns}) => heldRuns !== undefined) === true
    const held = hasHolds ? heldBackups(autopilot, service) : []
    views.push({
      ...row,
      type: typeLabel(service),
      node,
      paths: service.paths,
      isNodeOffline: cluster.facts?.nodes.some((other) => other.node === node && other.status === 'offline') === true,
      clusterGuest,
      fileSystems: clusterGuest === undefined ? [] : knownFileSystems(autopilot, clusterGuest),
      power: powerOf(autopilot, row, clusterGuest, cluster.readAt ?? 0),
      scannedAt: service.backup ? catalog.scan(primaryTarget(settings, service))?.seenAt : undefined,
      held: new Map(held.map(({backup, finding}) => [finding.id, backup])),
      restoreFields: new Map(held.map(({finding}) => [finding.id, restoreFields(finding)])),
      damagedRepositories: damagedRepositories(autopilot, service, row),
      ignorable,
      restored: new Map(held.map((pair) => [pair.finding.id, lastRestore(autopilot, service, pair)])),
    })
  }

  return views
}

function damagedRepositories(
  {settings}: Autopilot,
  service: ServiceSettings,
  row: ServiceRow,
): Map<string, BackupTarget> {
  const damaged = new Map<string, BackupTarget>()
  for (const {destination = PRIMARY, id, kind, severity} of row.findings ?? []) {
    if (kind !== 'replica-damaged' || severity !== 'problem') continue

    const target = targetsOf(settings, service).find((candidate) => candidate.destination.name === destination)
    if (target !== undefined && repairHint(target) !== undefined) damaged.set(id, target)
  }

  return damaged
}

/** Returns the restore that has brought back the data of a finding since the last backup. Later ones may be for others. */
function lastRestore(autopilot: Autopilot, service: ServiceSettings, {backup: held, finding}: Held) {
  const {state} = autopilot
  const lastBackup = state.lastStep(service.name, 'backup')
  const backedUpAt = lastBackup?.outcome === 'ok' ? (lastBackup.startedAt ?? 0) : 0
  const putBack: MissingFolder[] = []
  for (const {endedAt = 0, outcome, result = {}} of state.stepsOf(service.name, RECENT_RESTORES, ['restore'])) {
    const {backup = '', missing, path, target, undone} = result
    if (endedAt < backedUpAt || undone !== undefined) break

    const isOfHeld = backup === held.id || runOfId(autopilot, service, backup) === held.run
    if (outcome === 'ok' && isOfHeld && path === undefined) {
      if (missing !== undefined && 'folders' in missing) putBack.push(...missing.folders)
      if (target !== undefined || coversLoss(putBack, finding)) return {target}
    }

    // A restore in place has replaced what earlier ones brought back.
    if (target === '/' || result.inPlace === true) break
  }

  return undefined
}

/** True if as many files were put back at the path of a finding as it reports deleted. */
function coversLoss(putBack: readonly MissingFolder[], {code, loss, subject}: StoredFinding): boolean {
  if (isDataLoss({kind: code}) && !isDeletion(loss)) return false

  const lostPath = pathOfSubject(subject)
  const folders = putBack.filter(({path}) => overlaps(path, lostPath))
  return folders.reduce((sum, {files}) => sum + files, 0) >= (loss?.files ?? 1)
}

function findGuest(service: ServiceSettings, guests: readonly Guest[], known?: KnownGuest): Guest | undefined {
  if (!isInCluster(service)) return undefined

  const [type, selector] = guestSelector(service)
  // Find the guest by name. Fall back to its recorded VMID, because the cluster does not list the names of guests on an
  // offline node.
  const named = findGuestsByName(guests, selector).find((guest) => guest.type === type)
  return named ?? guests.find(({vmid}) => vmid === known?.vmid)
}

/**
 * Returns whether a service is running or stopped. Uses the most recent of three sources: the cluster's guest list, a
 * passed health check, and the last start command. A stop with `autopilot stop` overrides them until it ends.
 */
function powerOf(
  {state}: Autopilot,
  {checkedAt, health, name}: ServiceRow,
  guest: Guest | undefined,
  clusterReadAt: number,
): ServiceContext['power'] {
  if (health === 'stopped') return 'stopped'

  const evidence: {readonly power: ServiceContext['power']; readonly at: number}[] = []
  if (guest !== undefined) {
    const power = guest.status === 'running' || guest.status === 'stopped' ? guest.status : undefined
    evidence.push({power, at: clusterReadAt - GUEST_LIST_LAG_MS})
  } else if (health === 'up' && checkedAt !== undefined) {
    evidence.push({power: 'running', at: Date.parse(checkedAt)})
  }

  const {endedAt = 0, outcome} = state.lastStep(name, 'start') ?? {}
  if (outcome === 'ok') evidence.push({power: 'running', at: endedAt})

  const power = evidence.sort((a, b) => b.at - a.at)[0]?.power
  // Do not show a service as running if its health checks fail and the cluster cannot confirm its state. It may have
  // crashed since it was started.
  return power === 'running' && guest === undefined && health === 'down' ? undefined : power
}
