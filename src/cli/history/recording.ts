import type {AppEnvironment} from '../../config/locations.js'
import type {Parameters} from '../../domain/entry/kind.js'
import {markedInstance} from '../../domain/guest-config/host-keys.js'
import type {HistoryRecord, RecordedChange} from '../../domain/history/record.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import {withTimeLimit} from '../../domain/time/time-limit.js'
import {resumeSession} from '../../proxmox/connection.js'
import type {Params} from '../../proxmox/encode.js'
import type {WriteRequest} from '../../proxmox/engine.js'
import type {Reply} from '../../proxmox/reply.js'
import {Pve} from '../../repositories/pve.js'
import {Recorder} from '../../services/history/recorder.js'
import type {BeforeWrite, WriteOutcome} from '../../services/operation/before-write.js'
import {KnownHosts} from '../guest/known-hosts.js'
import {HistoryStore} from './store.js'

/** How long the end of a command waits for the results, in ms. A change can have made the server unreachable. */
const RESULT_TIMEOUT_MS = 15_000
/** The shorter timeout that applies after an interruption, when the user wants the shell prompt back. */
const INTERRUPTED_TIMEOUT_MS = 2000
/** The paths to which a POST creates a guest. */
const CREATES_GUEST = /\/nodes\/[^/]+\/(?:qemu|lxc)(?:\/\d+\/clone)?$/

/**
 * Writes the changes of one command to the history. If that fails, only the record is lost, and the change is still
 * made.
 */
export class Recording {
  readonly #recorder: Recorder
  private readonly store: HistoryStore
  private readonly knownHosts: KnownHosts
  private entryId: number | undefined
  private saved: readonly RecordedChange[] = []
  private problem: string | undefined

  constructor(
    private readonly pve: Pve,
    private readonly about: Omit<HistoryRecord, 'changes' | 'id'>,
    environment: AppEnvironment,
  ) {
    this.store = new HistoryStore(environment)
    this.knownHosts = new KnownHosts(environment, about.endpoints)
    this.#recorder = new Recorder(pve, (changes) => this.save(changes))
  }

  readonly before: BeforeWrite = (request) => this.#recorder.before(request)

  /** Sends a write request, and lets the recorder read the state before and after it. */
  async around({method, params, path}: WriteRequest, send: () => Promise<Reply>): Promise<Reply> {
    const report = await this.before({method, path, parameters: parametersOf(params)})
    if (CREATES_GUEST.test(path)) this.markCreated(params)

    let outcome: WriteOutcome = 'unknown'
    try {
      const reply = await send()
      outcome = typeof reply.data === 'string' && reply.data.startsWith('UPID:') ? {upid: reply.data} : 'done'
      return reply
    } finally {
      report(outcome)
    }
  }

  /**
   * Completes the history record.
   * @returns a warning if the record could not be written
   */
  async finish(isInterrupted: boolean): Promise<string | undefined> {
    const {clock, connection, externalNetwork} = this.pve
    await withTimeLimit(isInterrupted ? INTERRUPTED_TIMEOUT_MS : RESULT_TIMEOUT_MS, async (signal) => {
      // An interruption has aborted the connection of the command.
      const used = isInterrupted ? resumeSession(await connection.session(), {clock, random: clock.random}) : connection
      signal.addEventListener('abort', () => used.close())
      await this.#recorder.finish(isInterrupted ? new Pve(used, clock, externalNetwork) : this.pve)
      if (isInterrupted) used.close()
    })
    const id = this.entryId
    if (id !== undefined && this.saved.length === 0) this.attempt(() => this.store.remove(id))
    return this.saved.length === 0 ? undefined : this.problem
  }

  /** Runs before the request, whose reply may be lost. If the request fails, no guest matches the record. */
  private markCreated({description, newid, vmid}: Params = {}): void {
    const instance = markedInstance(Number(newid ?? vmid), description)
    if (instance !== undefined) {
      ignoreFailure(this.knownHosts.markCreated(instance), 'ssh then asks about the host key')
    }
  }

  private save(changes: readonly RecordedChange[]): void {
    if (JSON.stringify(changes) === JSON.stringify(this.saved)) return

    this.saved = changes
    this.attempt(() => {
      this.entryId ??= this.store.reserve()
      this.store.write({id: this.entryId, ...this.about, changes})
    })
  }

  private attempt(write: () => void): void {
    try {
      write()
      this.problem = undefined
    } catch (error) {
      const {code = 'unknown error'} = error as NodeJS.ErrnoException
      this.problem = `cannot write the history in ${this.store.folder} (${code}), so this change cannot be undone`
    }
  }
}

function parametersOf(params: Params = {}): Parameters {
  const text = (value: unknown) => String(typeof value === 'boolean' ? Number(value) : value)
  const given = Object.entries(params).filter(([, value]) => value !== undefined && value !== null)
  return Object.fromEntries(given.map(([key, value]) => [key, Array.isArray(value) ? value.map(text) : text(value)]))
}
