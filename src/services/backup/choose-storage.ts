import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {mayInclude} from '../../domain/job/job.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import {NodeStorageRepository, type StorageState} from '../../repositories/storage/node-storages.js'
import {Visibility} from '../access/visibility.js'
import {Service} from '../service.js'
import type {BackupRequest} from './send.js'

/** The storage that vzdump uses unless /etc/vzdump.conf names another. It is on the node's system disk. */
const VZDUMP_STORAGE = 'local'

interface StorageChoice {
  readonly request: BackupRequest
  /** Says which storage was chosen, and why. */
  readonly note: string
  readonly warnings: readonly string[]
}

/** Chooses storages for backups. */
export class BackupStorages extends Service {
  /** The storage that vzdump uses on a node if it is given none. */
  async nodeDefault(node: string): Promise<string> {
    const defaults = await this.pve.repository(BackupRepository).defaults(node).unwrapOr(undefined)
    return defaults?.storage ?? VZDUMP_STORAGE
  }

  /** The storages of a node to which this login can write a backup now, with the most free space first. */
  writable(node: string): ResultAsync<StorageState[], Failure> {
    const {pve} = this
    return safeTry(async function* () {
      const writable: StorageState[] = []
      for (const state of yield* pve.repository(NodeStorageRepository).list(node, ['backup'])) {
        const isFull = state.freeBytes === 0 && state.type !== 'pbs'
        if (!state.enabled || !state.active || isFull || state.mayHang) continue

        const path = `/storage/${state.storage}`
        const granted = yield* pve.repository(AccessRepository).permissions(path)
        if (Object.hasOwn(granted[path] ?? {}, 'Datastore.AllocateSpace')) writable.push(state)
      }

      return ok(writable.toSorted((a, b) => (b.freeBytes ?? 0) - (a.freeBytes ?? 0)))
    })
  }

  /**
   * Adds a storage to the request for a manual backup: that of the guest's job, the one in vzdump.conf, or one that
   * survives the node. Turns pruning off where it could delete a job's backups. Fails with `refused` without a storage.
   */
  async choose(guest: Guest, request: BackupRequest): Promise<Result<StorageChoice, Failure>> {
    const states = await this.writable(guest.node)
    if (states.isErr()) return err(states.error)

    const writable = states.value.toSorted((a, b) => rankRisk(a) - rankRisk(b))
    const configured = await this.nodeDefault(guest.node)
    const listed = await this.pve.repository(JobRepository).list()
    const jobs = (await this.pve.service(Visibility).withHiddenPools(listed.unwrapOr([])))
      .filter((job) => mayInclude(job, guest))
      .map((job) => ({...job, storage: job.storage ?? configured}))
    const active = jobs.filter(({enabled, isPoolHidden}) => enabled && !isPoolHidden)
    const ofJobs = active.map(({storage}) => storage)
    const ofNode = configured === VZDUMP_STORAGE ? [] : [configured]
    const among = (names: string[]) => writable.find(({storage}) => names.includes(storage))
    const chosen = among(ofJobs) ?? among(ofNode) ?? writable[0]
    if (chosen === undefined) {
      return fail('refused', `node ${guest.node} has no available backup storage that this login may write to`, {
        hint: prose`To list the storages: ${homelab`proxmox storage list`}`,
      })
    }

    const {storage} = chosen
    const job = active.find((candidate) => candidate.storage === storage)
    const preferred = new Set(job === undefined ? [...ofJobs, ...ofNode] : ofJobs)
    const warnings = [...preferred]
      .filter((name) => among([name]) === undefined)
      .map((name) => `skipped storage ${name}: on ${guest.node}, it is unavailable, full or closed to this login`)
    const mayHoldJob = listed.isErr() || jobs.some((candidate) => candidate.storage === storage)
    if (mayHoldJob && request.remove !== false) {
      warnings.push(
        `--prune is ignored, because it could delete a job's backups. To prune anyway, add: --storage ${shellWord(storage)}`,
      )
    }

    const unknownJobs = listed.isErr() ? ' (the backup jobs cannot be read)' : ''
    const reason = reasonFor(chosen, job?.id, ofNode.includes(storage)) + unknownJobs
    return ok({
      request: {...request, storage, ...(mayHoldJob && {remove: false as const})},
      note: `using ${storage}, ${reason}. To choose another: --storage`,
      warnings,
    })
  }
}

/** Ranks a storage by how easily it is lost together with its node. */
function rankRisk({shared, storage, type}: StorageState): number {
  if (shared || type === 'pbs') return 0
  return storage === VZDUMP_STORAGE ? 2 : 1
}

function reasonFor(state: StorageState, job: string | undefined, isConfigured: boolean): string {
  if (job !== undefined) return `the storage of job ${job}, whose retention will count this backup`
  if (isConfigured) return 'the storage in /etc/vzdump.conf'
  return rankRisk(state) === 0 ? 'which is not on the node' : 'which may be lost together with the node'
}
