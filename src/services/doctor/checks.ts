import {errAsync, ok, okAsync, ResultAsync} from 'neverthrow'
import type {AuditCode} from '../../domain/audit/codes.js'
import type {HaStatus} from '../../domain/cluster/health.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {auditFindings, type AuditCheck} from '../../domain/doctor/audit-rules.js'
import {notChecked, type Diagnosis} from '../../domain/doctor/finding.js'
import {haFindings, lockFindings, snapshotFindings, strandingFindings} from '../../domain/doctor/guest-rules.js'
import {cephFindings, physicalDiskFindings} from '../../domain/doctor/hardware-rules.js'
import {
  certificateFindings,
  clockFindings,
  nodeFindings,
  permissionFindings,
  quorumFindings,
  seesGuests,
  seesStorages,
  serviceFindings,
  supportFindings,
  updateFindings,
  versionFindings,
} from '../../domain/doctor/node-rules.js'
import {replicationFindings} from '../../domain/doctor/replication-rules.js'
import {fullStorages, unavailableStorages, type StorageOnNode} from '../../domain/doctor/storage-rules.js'
import {tokenFindings} from '../../domain/doctor/token-rules.js'
import {failure, type Failure} from '../../domain/failure.js'
import {guestNameOrId} from '../../domain/guest.js'
import {isEnterprise} from '../../domain/node/package-sources.js'
import type {PhysicalDisk} from '../../domain/node/physical-disk.js'
import {readHaResources} from '../../domain/placement/ha-rules.js'
import {isRecoveredByHa} from '../../domain/placement/ha-stranding.js'
import {GrantRepository} from '../../repositories/access/grants.js'
import {ClusterInfoRepository} from '../../repositories/cluster/cluster.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {PhysicalDiskRepository} from '../../repositories/node/disks.js'
import {NodeInfoRepository} from '../../repositories/node/info.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {UnlockService} from '../guest/unlock.js'
import {NodeInfoService} from '../node/info.js'
import {HaStrandingService} from '../placement/ha-stranding.js'
import {SnapshotService} from '../snapshot/snapshots.js'
import {leftoverDisks} from './disks.js'
import {SEVERAL_REQUESTS, type Facts} from './facts.js'
import {guestFileSystems} from './file-systems.js'
import {ineffectiveRules} from './firewalls.js'
import {orphanedBackups} from './orphaned-backups.js'
import {poolHealth, storageHealth} from './pools.js'
import {evaluateResults} from './results.js'
import {leftoverTestGuests} from './test-guests.js'

/** `selected` has the names of all checks of this run. */
type Check = (facts: Facts, selected: readonly string[]) => ResultAsync<Diagnosis[], Failure>

/** All checks, the most important first. `domain/doctor` decides what is a problem, and how to fix it. */
export const CHECKS = {
  quorum: (facts) =>
    facts.status().andThen((status) => {
      if (status.cluster === undefined) return okAsync([])

      const nodes = facts.pve.repository(NodeRepository)
      return facts
        .within(
          ResultAsync.combine([nodes.votes(), nodes.quorumDevice(status.members.length)] as const),
          SEVERAL_REQUESTS,
        )
        .map(([votes, device]) => quorumFindings(status, votes, device))
    }),

  connection: (facts) =>
    ResultAsync.combine([facts.resources(), facts.nodeReachability(), facts.onNode()] as const).map(
      ([{guests, nodes}, answers, onNode]) => {
        const silent = answers.flatMap((answer) => (answer.ok ? [] : [[answer.target, answer.error.message] as const]))
        return nodeFindings(nodes, guests, new Map(silent), onNode)
      },
    ),

  storages: storageHealth,

  filesystems: guestFileSystems,

  ha: (facts) =>
    ResultAsync.combine([
      facts.within(facts.pve.repository(ClusterInfoRepository).ha(), SEVERAL_REQUESTS),
      facts.resources(),
    ] as const).andThen(([ha, resources]) =>
      haDisks(facts, ha, resources).map((found) => [
        ...haFindings(ha, resources, facts.settings.haBeforeShutdown),
        ...found,
      ]),
    ),

  locks: (facts) =>
    ResultAsync.combine([facts.guests(), facts.resources(), facts.nodes(), facts.onNode()] as const).andThen(
      ([guests, {guests: all}, nodes, onNode]) =>
        facts
          .ofEach(
            guests.filter(({lock}) => lock !== undefined),
            (guest) => {
              const node = nodes.find(({target}) => target === guest.node)
              // Without Sys.Audit on the node, tasks of other users that hold a lock are not visible.
              if (node?.ok === false) return errAsync(node.error)

              const unlock = facts.pve.service(UnlockService)
              return unlock.plan(guest).map(({preview}) => ({...preview, guest}))
            },
            guestNameOrId,
          )
          .map((plans) =>
            evaluateResults('locks', plans, (locks) =>
              lockFindings(locks, all, facts.settings.login === 'root@pam', onNode),
            ),
          ),
    ),

  backups: (facts, selected) =>
    ResultAsync.combine([fromAudit('backups', facts, selected), orphanedBackups(facts), leftoverTestGuests(facts)]).map(
      (found) => found.flat(),
    ),

  jobs: (facts, selected) => fromAudit('jobs', facts, selected),

  replications: (facts) =>
    ResultAsync.combine([
      facts.ofNodes((node) => facts.pve.repository(JobRepository).replicationRuns(node)),
      facts.resources(),
    ] as const).map(([runs, {guests}]) =>
      evaluateResults('replications', runs, (lists) =>
        replicationFindings(lists.flat(), guests, facts.pve.serverClock.now()),
      ),
    ),

  pools: (facts) => ResultAsync.combine([poolHealth(facts), cephHealth(facts)]).map((found) => found.flat()),

  smart: (facts) => {
    const disks = facts.pve.repository(PhysicalDiskRepository)
    // The node reads the SMART values of all disks, which may have to spin up first.
    return facts
      .ofNodes((node) => disks.list(node), 3)
      .andThen((nodes) => {
        const all = nodes.flatMap((result) => (result.ok ? result.value : []))
        const nameOfDisk = ({device, node}: PhysicalDisk) => `${device} on ${node}`
        return facts
          .ofEach(all, ({device, node}) => disks.smartData(node, device), nameOfDisk)
          .map((conditions) => [
            ...evaluateResults('smart', nodes, () => []),
            ...conditions.flatMap((disk) => (disk.ok ? [] : [notChecked('smart', disk.error, disk.target)])),
            ...physicalDiskFindings(
              all.map((disk, at) => ({...disk, ...(conditions[at]?.ok === true && conditions[at].value)})),
              facts.pve.serverClock.now(),
            ),
          ])
      })
  },

  services: (facts) => {
    const info = facts.pve.repository(NodeInfoRepository)
    // Listing the systemd services takes up to 14 seconds on a busy node.
    const services = facts.ofNodes((node) => info.services(node).map((found) => ({node, services: found})), 2)
    return ResultAsync.combine([services, facts.resources()] as const).map(([answers, {nodes}]) =>
      evaluateResults('services', answers, (known) => serviceFindings(known, nodes.length === 1)),
    )
  },

  certificates: (facts) =>
    ResultAsync.combine([
      facts.ofNodes((node) => facts.pve.repository(NodeInfoRepository).certificates(node)),
      facts.onNode(),
    ] as const).map(([certificates, onNode]) =>
      evaluateResults('certificates', certificates, (lists) =>
        certificateFindings(lists.flat(), facts.pve.serverClock.now(), onNode),
      ),
    ),

  clocks: (facts) =>
    facts
      .ofNodes((node) => facts.pve.service(NodeInfoService).measuredTime(node))
      .map((times) => evaluateResults('clocks', times, clockFindings)),

  versions: (facts) =>
    ResultAsync.combine([facts.nodes(), facts.onNode()] as const).map(([nodes, onNode]) =>
      evaluateResults('versions', nodes, (details) => [
        ...versionFindings(details, onNode),
        ...supportFindings(details, onNode),
      ]),
    ),

  updates: (facts) => {
    const info = facts.pve.repository(NodeInfoRepository)
    return facts
      .ofNodes((node) =>
        info
          .packageSources(node)
          .andThen(({sources}) =>
            sources.some(isEnterprise)
              ? info.subscription(node).map((subscription) => ({node, sources, subscription}))
              : okAsync({node, sources}),
          ),
      )
      .map((nodes) => evaluateResults('updates', nodes, updateFindings))
  },

  permissions: (facts) =>
    ResultAsync.combine([facts.permissions(), facts.onNode(), tokenExpiry(facts)] as const).map(
      ([permissions, onNode, expiry]) => [...permissionFindings(facts.settings.login, permissions, onNode), ...expiry],
    ),

  firewalls: ineffectiveRules,

  disks: leftoverDisks,

  snapshots: (facts) =>
    ResultAsync.combine([facts.guests(), facts.resources()] as const).andThen(([guests, {guests: all}]) =>
      facts
        .ofEach(guests, (guest) => facts.pve.service(SnapshotService).settled(guest), guestNameOrId)
        .map((found) =>
          evaluateResults('snapshots', found, (sets) => snapshotFindings(sets, all, facts.pve.serverClock.now())),
        ),
    ),
} satisfies Record<string, Check>

export type CheckName = keyof typeof CHECKS

/** Checks that read only data of the whole cluster, or report missing nodes themselves. */
const WITHOUT_NODES: ReadonlySet<CheckName> = new Set(['connection', 'filesystems', 'ha', 'permissions', 'quorum'])
const ABOUT_GUESTS: ReadonlySet<CheckName> = new Set([
  'backups',
  'disks',
  'firewalls',
  'jobs',
  'locks',
  'replications',
  'snapshots',
])

/**
 * Reports what a check has skipped without an error: nodes that do not respond, and guests or storages that the login cannot see.
 * @param selected all checks of this run; `connection` and `permissions` report the same causes with a fix
 */
export async function blindSpots(facts: Facts, check: CheckName, selected: readonly CheckName[]): Promise<Diagnosis[]> {
  const found: Diagnosis[] = []
  if (!selected.includes('connection') && !WITHOUT_NODES.has(check)) {
    const silent = await ResultAsync.combine([facts.resources(), facts.respondingNodes()] as const).map(
      ([{nodes}, answering]) => nodes.map(({node}) => node).filter((node) => !answering.has(node)),
    )
    if (silent.isErr()) {
      found.push(notChecked(check, silent.error))
    } else if (silent.value.length > 0) {
      found.push(notChecked(check, failure('node-offline', 'offline or not answering'), silent.value.join(', ')))
    }
  }

  if (!selected.includes('permissions') && (ABOUT_GUESTS.has(check) || check === 'storages')) {
    const [sees, privilege] =
      check === 'storages' ? [seesStorages, 'Datastore.Audit on /storage'] : [seesGuests, 'VM.Audit on /vms']
    const permissions = await facts.permissions()
    if (permissions.isErr()) found.push(notChecked(check, permissions.error))
    else if (!sees(permissions.value)) found.push(notChecked(check, failure('permission', `${privilege} is required`)))
  }

  return found
}

/** One check's share of the backup audit, without the causes that another selected check reports. */
function fromAudit(check: AuditCheck, facts: Facts, selected: readonly string[]): ResultAsync<Diagnosis[], Failure> {
  const checkedStorages: ResultAsync<readonly StorageOnNode[], Failure> = selected.includes('storages')
    ? facts.storages()
    : okAsync([])
  return ResultAsync.combine([facts.audit(), checkedStorages] as const).map(([report, storages]) => {
    const backupStorages = storages.filter(({content}) => content.includes('backup'))
    const isReported: Partial<Record<AuditCode, boolean>> = {
      'guest-locked': selected.includes('locks'),
      'storage-offline': unavailableStorages(backupStorages).length > 0,
      'storage-nearly-full': fullStorages(backupStorages).length > 0,
    }
    const findings = report.findings.filter(({code}) => !isReported[code])
    return auditFindings(check, {findings, skipped: report.skipped})
  })
}

function haDisks(facts: Facts, {services}: HaStatus, resources: ClusterResources): ResultAsync<Diagnosis[], Failure> {
  // A guest in the state `error` has its own finding, and may already be on the wrong node.
  const active = services.filter(({state}) => isRecoveredByHa(state) && state !== 'error')
  if (active.length === 0) return okAsync([])

  const vmids = readHaResources(active.map(({id}) => id).join(','))
  const stranding = facts.pve.service(HaStrandingService)
  return ResultAsync.combine([facts.guests(), facts.within(stranding.facts(resources), SEVERAL_REQUESTS)] as const)
    .andThen(([guests, placement]) => {
      const managed = guests.filter(({vmid}) => vmids.has(vmid))
      return facts.ofEach(
        managed,
        (guest) => stranding.riskOf(guest, placement).map((risk) => ({guest, risk})),
        guestNameOrId,
      )
    })
    .map((results) => evaluateResults('ha', results, (risks) => strandingFindings(risks, resources.guests)))
    .orElse((failed) => ok([notChecked('ha', failed, 'the disks of HA guests')]))
}

function tokenExpiry(facts: Facts): ResultAsync<Diagnosis[], Failure> {
  const {pve, settings} = facts
  if (!settings.login.includes('!')) return okAsync([])
  return facts
    .within(pve.repository(GrantRepository).tokenExpiry(settings.login), SEVERAL_REQUESTS)
    .map((expiresAt) => tokenFindings(settings.login, expiresAt, pve.serverClock.now()))
    .orElse((failed) => ok([notChecked('permissions', failed, settings.login)]))
}

function cephHealth(facts: Facts): ResultAsync<Diagnosis[], Failure> {
  return ResultAsync.combine([
    facts.within(facts.pve.repository(ClusterInfoRepository).cephHealth()),
    facts.onNode(),
  ] as const)
    .map(([ceph, onNode]) => cephFindings(ceph, onNode))
    .orElse((failed) => ok([notChecked('pools', failed, 'Ceph')]))
}
