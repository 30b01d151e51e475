import {randomUUID} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ResultAsync, type Result} from 'neverthrow'
import {isAlive} from '../../../config/process/identity.js'
import {defined} from '../../../domain/defined.js'
import type {Installation} from '../autopilot.js'
import {Transfer, type OpenPass} from '../programs/progress.js'
import type {TransferLabel, TransferStatus} from '../settings/transfer.js'
import {parseList} from '../state/database.js'

const SAMPLE_MS = 1000
/**
 * Number of progress samples, one per second, over which the transfer rate is averaged. The window is this long because
 * restic reports copy progress in 16 MiB steps, which can be minutes apart.
 */
const RATE_SAMPLES = 300
/** Only every fifth progress sample is written to disk for other processes, so short transfers write nothing. */
const SAMPLES_PER_WRITE = 5
/** Age at which a progress file counts as stale. Without /proc, this is the only sign that its process was killed. */
const OBSOLETE_MS = 120_000

interface Sample {
  /** When the sample was taken, in ms since 1970. */
  readonly at: number
  readonly bytes: number
}

type Context = Pick<Installation, 'onProgress' | 'progressFolder' | 'signal' | 'state' | 'timing'>

/**
 * Reports the progress of transfers to the terminal and to other processes. It uses files instead of the state database, where each
 * write would wait for the disk and for other processes.
 */
export class Transfers {
  readonly #context: Context
  readonly #id = randomUUID()
  readonly #active = new Map<Transfer, TransferLabel>()
  readonly #samples = new WeakMap<OpenPass, Sample[]>()
  #timer: NodeJS.Timeout | undefined
  #sampleCount = 0

  constructor({installation}: {readonly installation: Context}) {
    this.#context = installation
  }

  /** Runs `work`, and reports the progress of any data transfer inside it. */
  track<T, E>(label: TransferLabel, work: () => PromiseLike<Result<T, E>>): ResultAsync<T, E> {
    const transfer = new Transfer(this.#context.signal)
    this.#active.set(transfer, label)
    this.#timer ??= setInterval(() => this.sample(), SAMPLE_MS).unref()
    return new ResultAsync(transfer.run(work).finally(() => this.#end(transfer)))
  }

  /** Samples and reports the progress of all transfers that this instance tracks. */
  sample(): void {
    const statuses = [...this.#active].map(([transfer, label]) => this.#statusOf(transfer, label))
    this.#context.onProgress?.(statuses)
    if (++this.#sampleCount % SAMPLES_PER_WRITE === 0) this.#share(statuses)
  }

  /**
   * Returns the progress of the transfers in all processes that use this state folder. The values are up to five
   * seconds old.
   */
  all(): TransferStatus[] {
    return this.#files().flatMap((file) => {
      try {
        const isCurrent = Date.now() - fs.statSync(file).mtimeMs < OBSOLETE_MS
        const [holder = ''] = path.basename(file).split('+')
        if (isCurrent && isAlive(holder)) return parseList<TransferStatus>(fs.readFileSync(file, 'utf8'))

        fs.rmSync(file)
      } catch {
        // A transfer deletes its progress file when it ends, so the file may already be gone.
      }

      return []
    })
  }

  #files(): string[] {
    const {progressFolder: folder} = this.#context
    if (folder === undefined || !fs.existsSync(folder)) return []

    const names = fs.readdirSync(folder).filter((name) => name.endsWith('.json'))
    return names.map((name) => path.join(folder, name))
  }

  #end(transfer: Transfer): void {
    this.#active.delete(transfer)
    if (this.#active.size > 0) return

    clearInterval(this.#timer)
    this.#timer = undefined
    if (this.#sampleCount > 0) this.#context.onProgress?.([])
    if (this.#sampleCount >= SAMPLES_PER_WRITE) this.#share([])

    this.#sampleCount = 0
  }

  #statusOf({passes: [pass], phase}: Transfer, {action, expectedBytes, name}: TransferLabel): TransferStatus {
    if (pass === undefined) return {name, action: phase ?? action}

    const {bytes} = pass
    const latest = {at: this.#context.timing.now(), bytes}
    const samples = [...(this.#samples.get(pass) ?? []), latest].slice(-RATE_SAMPLES)
    this.#samples.set(pass, pass.isBatched === true ? samples.slice(0, 1) : samples)
    const [oldest = latest] = samples
    const seconds = (latest.at - oldest.at) / 1000
    const bytesPerSecond = seconds > 0 ? Math.max(0, Math.round((bytes - oldest.bytes) / seconds)) : undefined

    const status = {name, action: pass.action ?? action, bytes, ...defined({bytesPerSecond})}
    const totalBytes = pass.totalBytes ?? expectedBytes
    // Once a transfer exceeds its estimated size, the remaining time is unknown.
    if (!totalBytes || bytes > totalBytes) return status

    const isEstimate = pass.totalBytes === undefined || pass.isEstimate === true
    const remainingSeconds = bytesPerSecond ? Math.ceil((totalBytes - bytes) / bytesPerSecond) : undefined
    return {...status, totalBytes, isEstimate, ...defined({remainingSeconds})}
  }

  #share(statuses: readonly TransferStatus[]): void {
    const {progressFolder: folder, state} = this.#context
    if (folder === undefined) return

    const file = path.join(folder, `${state.holder}+${this.#id}.json`)
    try {
      if (statuses.length === 0) {
        fs.rmSync(file, {force: true})
        // Call `all` only for its side effect: it deletes the progress files that killed processes left behind.
        this.all()
      } else {
        fs.mkdirSync(folder, {recursive: true, mode: 0o700})
        fs.writeFileSync(`${file}.part`, JSON.stringify(statuses))
        fs.renameSync(`${file}.part`, file)
      }
    } catch {
      // Ignore errors when writing the progress file, because a full or read-only state folder must not stop a backup.
    }
  }
}
