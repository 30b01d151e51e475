import {ok, ResultAsync, safeTry} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import type {Dependencies, DependentFacts} from '../../domain/audit/dependencies.js'
import type {AuditFacts} from '../../domain/audit/facts.js'
import type {IgnoreRule} from '../../domain/audit/ignore.js'
import {omittedParts} from '../../domain/audit/omissions.js'
import {auditReport, type AuditOptions, type AuditReport} from '../../domain/audit/report.js'
import {asReported} from '../../domain/cluster/stalled.js'
import {fail, type Failure} from '../../domain/failure.js'
import {byVmid, type Guest} from '../../domain/guest.js'
import type {VmidSpan} from '../../domain/guest/vmid.js'
import {isTestGuest} from '../../domain/restore-test/test-guest.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {NotificationRepository} from '../../repositories/cluster/notifications.js'
import {within} from '../operation/within.js'
import {Service} from '../service.js'
import {ClusterFactsReader} from './cluster-facts.js'
import {reportedAddresses} from './guest-addresses.js'
import {currentConfig, GuestFactsReader, type SavedConfigs} from './guest-facts.js'
import {AuditRequests} from './requests.js'

const TIMEOUT_MS = 60_000
/** Reading the current guests and storages takes several requests in a row. */
const INVENTORY_REQUESTS = 4

/** Returns the ignore rules for the parts that are waived or backed up where the Proxmox API cannot see it. */
export type Waivers = (facts: AuditFacts) => Promise<readonly IgnoreRule[]>

interface AuditQuery extends Omit<AuditOptions, 'isSelection'> {
  /** The guests to audit. Default: all. */
  readonly vmids?: readonly number[]
  /** True if all guests include the templates. */
  readonly templates?: boolean
  /** The VMIDs of the autopilot's test guests. Default: `AUTOPILOT_TEST_VMIDS`. */
  readonly testVmids?: VmidSpan
  /** True to ask every guest for its addresses, because any of them may be the host of other data. */
  readonly allAddresses?: boolean
  /** Asked if a guest has parts that backups leave out. Its rules are added to `ignore`. */
  readonly waivers?: Waivers | undefined
  /** The time limit for each request. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
  /** True for guests to leave out. Unlike `vmids`, this keeps the findings that concern no guest. */
  readonly skip?: (guest: Guest) => boolean
  /** Spares reading the saved configurations that an earlier audit has read. */
  readonly savedConfigs?: SavedConfigs
  onProgress?(done: number, total: number): void
}

/** Checks whether the existing backups would bring the guests back. Sends only GET requests. */
export class BackupAuditService extends Service {
  /** Collects the facts, and judges them by the rules in `domain/audit`. Fails like `collect`. */
  audit(query: AuditQuery = {}): ResultAsync<AuditReport, Failure> {
    return this.collect(query).map(async (facts) => {
      const hasOmissions = facts.audited.some((subject) => omittedParts(subject, facts).length > 0)
      const waived = hasOmissions ? await query.waivers?.(facts) : undefined
      const ignore = [...(query.ignore ?? []), ...(waived ?? [])]
      return auditReport(facts, {...query, ignore, isSelection: query.vmids !== undefined})
    })
  }

  /**
   * Fails only if the cluster does not answer, with `permission` if the login sees no guest, or with `interrupted`.
   * Any other failure leaves a gap in the facts.
   */
  collect({
    allAddresses = false,
    onProgress,
    savedConfigs,
    signal,
    skip,
    templates,
    testVmids,
    timeoutMs = TIMEOUT_MS,
    vmids,
  }: AuditQuery): ResultAsync<AuditFacts, Failure> {
    const {pve} = this
    const inventory = this.inventory(timeoutMs)
    return safeTry(async function* () {
      const [resources, permissions] = yield* inventory
      if (resources.guests.length === 0 && !hasPrivilege(permissions, '/vms/*', 'VM.Audit')) {
        return fail('permission', 'cannot audit the backups: this login may not see any guest', {
          hint: 'Give it the role PVEAuditor on /',
        })
      }

      const requests = new AuditRequests(timeoutMs, signal)
      const facts = await new ClusterFactsReader(pve, requests, asReported(resources), permissions).read()
      const reader = new GuestFactsReader(pve, requests, facts, savedConfigs)
      const guests = resources.guests
        .filter(({template, vmid}) => vmids?.includes(vmid) ?? (templates || !template))
        .filter((guest) => !skip?.(guest))
        .sort(byVmid)
      let done = 0
      const read = await Promise.all(
        guests.map((guest) => reader.read(guest).finally(() => onProgress?.(++done, guests.length))),
      )
      const audited = read.filter(({config, guest}) => vmids !== undefined || !isTestGuest(guest, config, testVmids))
      const testGuests = read.filter((subject) => !audited.includes(subject)).map(({guest}) => guest)
      const known: AuditFacts = {...facts, audited, testGuests, reportedAddresses: new Map()}
      const addresses = await reportedAddresses(pve, requests, known, allAddresses)
      if (signal?.aborted) return fail('interrupted', 'the audit was interrupted')
      return ok({...known, reportedAddresses: addresses})
    })
  }

  /**
   * Reads only the facts that some faults depend on. Fails like `collect`.
   * @param guests all guests of the cluster
   */
  collectFor(
    {needsCluster, vmids}: Dependencies,
    guests: readonly Guest[],
    signal: AbortSignal,
  ): ResultAsync<DependentFacts, Failure> {
    const {pve} = this
    const requests = new AuditRequests(TIMEOUT_MS, signal)
    const readConfig = async (vmid: number) => {
      const guest = guests.find((candidate) => candidate.vmid === vmid)
      const config = guest && (await requests.send(guest.node, () => currentConfig(pve, guest)))
      return [vmid, config?.unwrapOr(undefined)] as const
    }

    const shared: ResultAsync<Omit<DependentFacts, 'configs'>, Failure> = needsCluster
      ? this.inventory(TIMEOUT_MS)
          .map(([resources, permissions]) =>
            new ClusterFactsReader(pve, requests, asReported(resources), permissions).read(),
          )
          .map((cluster) => ({cluster, notifications: cluster.notifications}))
      : within(pve.repository(NotificationRepository).setup(), TIMEOUT_MS)
          .orElse(() => ok(undefined))
          .map((notifications) => ({cluster: undefined, notifications}))
    return shared.map(async (facts) => ({...facts, configs: new Map(await Promise.all(vmids.map(readConfig)))}))
  }

  private inventory(timeoutMs: number) {
    return ResultAsync.combine([
      within(this.cluster.current({storages: 'all'}), INVENTORY_REQUESTS * timeoutMs),
      within(this.pve.repository(AccessRepository).permissions(), timeoutMs),
    ] as const)
  }
}
