/** Continues downloads from a remote repository after a lost connection. */

import {createHash} from 'node:crypto'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {awakeTime, type Clock} from '../../../domain/time/clock.js'
import {unreadable, type Sink} from '../../core/drivers/payload.js'
import {drain, type Chunks} from '../../core/programs/streams.js'
import {failureOfSink} from './restic.js'

const MAX_WAIT_MINUTES = 15
const PAUSE_MS = 5000
/** The number of repeated downloads in a row that may get no further than an earlier one. */
const MAX_FRUITLESS = 3

/** Streams data to a sink, each time from its start. */
type Download = (sink: Sink) => ResultAsync<void, Failure>

/** Carries the failure of a download through the code that consumes its data. */
export class DownloadError extends Error {
  constructor(readonly failed: Failure) {
    super(failed.message)
  }
}

/** Yields the data of a download, and cancels it if the caller stops early. Throws a `DownloadError` if it fails. */
export async function* chunksOf(download: Download): AsyncGenerator<Uint8Array, void> {
  let deliver: (bytes: Chunks) => void
  let consumer: {resolve(): void; reject(error: Error): void} | undefined
  const delivered = new Promise<Chunks>((resolve) => {
    deliver = resolve
  })
  const ended = download(
    (bytes) =>
      new Promise((resolve, reject) => {
        consumer = {resolve, reject}
        deliver(bytes)
      }),
  )

  try {
    yield* await Promise.race([delivered, Promise.resolve(ended).then(() => [])])
    consumer?.resolve()
  } finally {
    // This has no effect after `resolve`.
    consumer?.reject(new Error('the download was cancelled'))
    await ended.unwrapOr(undefined)
  }

  const result = await ended
  if (result.isErr()) throw new DownloadError(result.error)
}

interface ConnectionContext {
  /** The repository's address without credentials. */
  readonly name: string
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly onWarning?: ((text: string) => void) | undefined
}

/** The connection over which one backup is read. Once data has arrived, it is worth waiting for. */
export class DownloadConnection {
  private hasDelivered = false

  constructor(private readonly context: ConnectionContext) {}

  /**
   * Streams a download to `sink`, and repeats it after a lost connection. `sink` gets each byte once. Fails like
   * `download` and `retries`.
   */
  read(download: Download, sink: Sink): ResultAsync<void, Failure> {
    const chunks = this.resumed(download)
    let failed: Failure | undefined
    const next = (): Promise<IteratorResult<Uint8Array, void>> =>
      chunks.next().catch((error: unknown) => {
        if (error instanceof DownloadError) failed = error.failed

        throw error
      })
    async function* startingAt(first: IteratorResult<Uint8Array, void>): Chunks {
      for (let item = first; item.done !== true; item = await next()) yield item.value
    }

    async function consume(): Promise<void> {
      try {
        // Like `Restic.pipe`, start the sink only when data arrives, and verify what it leaves unread.
        await sink(startingAt(await next()))
        await drain(startingAt(await next()))
      } finally {
        await chunks.return()
      }
    }

    const consumed = ResultAsync.fromPromise(consume(), (error) => failed ?? failureOfSink(error))
    return consumed.andThen(() => (failed === undefined ? ok() : err(failed)))
  }

  /**
   * Returns a function to call after each failed attempt at one download, with how far it got (0 for no data). The
   * function pauses and succeeds if another attempt is due. It fails with `unreachable` if the connection stays down or
   * the attempts get no further, and passes on all other failures.
   */
  retries(): (failed: Failure, position: number) => Promise<Result<void, Failure>> {
    const {clock, name, onWarning, signal} = this.context
    let furthest = 0
    let fruitless = 0
    let lostAt: number | undefined
    return async (failed, position) => {
      if (failed.kind !== 'unreachable' || !this.hasDelivered || signal.aborted) return err(failed)
      if (position > furthest) fruitless = 0
      else if (position > 0) fruitless++

      furthest = Math.max(furthest, position)
      if (fruitless >= MAX_FRUITLESS) return err(this.givenUp(`${MAX_FRUITLESS} downloads in a row got no further`))
      if (position > 0 || lostAt === undefined) {
        lostAt = awakeTime(clock)
        onWarning?.(`the connection to ${name} was lost. Waiting up to ${MAX_WAIT_MINUTES} minutes for it`)
      }

      if (awakeTime(clock) - lostAt >= MAX_WAIT_MINUTES * 60_000) {
        return err(this.givenUp(`no data arrived for ${MAX_WAIT_MINUTES} minutes: ${failed.message}`))
      }

      await clock.sleep(PAUSE_MS, signal)
      return signal.aborted ? err(failed) : ok()
    }
  }

  private async *resumed(download: Download): AsyncGenerator<Uint8Array, void> {
    const retry = this.retries()
    const sent = createHash('sha256')
    let sentBytes = 0
    for (;;) {
      // restic may close an archive early when it is stopped. Continuing after that end would drop files unnoticed.
      const expected = sent.copy().digest('hex')
      const repeated = createHash('sha256')
      let isAligned = sentBytes === 0
      let position = 0
      try {
        for await (const chunk of chunksOf(download)) {
          this.hasDelivered = true
          const known = chunk.subarray(0, sentBytes - position)
          position += chunk.length
          if (!isAligned) repeated.update(known)
          if (position < sentBytes) continue

          isAligned ||= repeated.digest('hex') === expected
          if (!isAligned) break

          const fresh = chunk.subarray(known.length)
          sent.update(fresh)
          sentBytes = position
          if (fresh.length > 0) yield fresh
        }
      } catch (error) {
        if (!(error instanceof DownloadError)) throw error

        const paused = await retry(error.failed, position)
        if (paused.isErr()) throw new DownloadError(paused.error)

        continue
      }

      if (isAligned) return

      throw new DownloadError(this.givenUp('the download could not be continued'))
    }
  }

  private givenUp(reason: string): Failure {
    const hint = prose`Run the same command again. If the backup is too large for this connection, fetch the repository to a disk, and run: ${homelab`autopilot recover --kit FILE --from FOLDER`}`
    return unreadable(failure('unreachable', `the connection to ${this.context.name} was lost, and ${reason}`, {hint}))
  }
}
