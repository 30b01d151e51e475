import {randomUUID} from 'node:crypto'
import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import {withCleanup} from '../../core/drivers/payload.js'
import {copyTargets} from '../../core/settings/target.js'
import {StoredValue} from '../../core/state/stored-value.js'

const LOCK_POLL_MS = 1000
/** The `BackupTarget.name` of each copy that has begun and was not completed, by repository. */
const UNFINISHED_COPIES = new StoredValue<readonly string[]>('restic-unfinished-copies')

type Activity = 'cleanup' | 'copy'

/**
 * Keeps the prunes and repairs of all our processes away from the copies to one repository. Until a copy is complete,
 * no snapshot refers to its data, so a prune would delete days of upload.
 */
export class IncomingCopies {
  /** @param key identifies the repository in the state database */
  constructor(
    private readonly autopilot: Autopilot,
    private readonly key: string,
  ) {}

  /** True while a copy runs or awaits its retry. One that is no longer configured gets no retry. */
  get hasUnfinished(): boolean {
    const unfinished = this.unfinished()
    if (unfinished.length === 0) return false

    const {settings} = this.autopilot
    return copyTargets(settings, settings.services).some(
      ({name, service}) => service.backup && unfinished.includes(name),
    )
  }

  /**
   * Runs the upload of a copy, once running cleanups have ended. The copy is unfinished until `complete` is called.
   * Fails with `interrupted`, or like `work`.
   */
  upload<T>(target: string, work: () => ResultAsync<T, Failure>): ResultAsync<T, Failure> {
    const {signal, timing} = this.autopilot
    const isCleaning = (): boolean => this.isRunning('cleanup')
    const awaitCleanups = () =>
      safeTry(async function* () {
        while (isCleaning()) {
          await timing.sleep(LOCK_POLL_MS, signal)
          if (signal.aborted) yield* fail('interrupted', 'the copy was interrupted')
        }

        return ok()
      })

    return this.announce('copy', () => {
      this.update((names) => [...new Set([...names, target])])
      return awaitCleanups().andThen(work)
    })
  }

  complete(target: string): void {
    this.update((names) => names.filter((name) => name !== target))
  }

  /** Stops protecting the data of the copies that await their retry. */
  abandon(): void {
    this.update(() => [])
  }

  /** Runs a prune or a repair, and returns true. Returns false instead while a copy is being uploaded. */
  cleanUp(work: () => ResultAsync<void, Failure>): ResultAsync<boolean, Failure> {
    return this.announce('cleanup', () => (this.isRunning('copy') ? okAsync(false) : work().map(() => true)))
  }

  /** Each side announces itself before it looks for the other, so that they cannot both miss each other. */
  private announce<T>(activity: Activity, work: () => ResultAsync<T, Failure>): ResultAsync<T, Failure> {
    const {state} = this.autopilot
    const owner = randomUUID()
    const name = this.lockPrefix(activity) + owner
    return withCleanup(state.lock(owner, name).asyncAndThen(work), async () => state.unlock(owner, name))
  }

  private isRunning(activity: Activity): boolean {
    return [...this.autopilot.state.busy().keys()].some((name) => name.startsWith(this.lockPrefix(activity)))
  }

  private lockPrefix(activity: Activity): string {
    return `${this.key} ${activity} `
  }

  private unfinished(): readonly string[] {
    return UNFINISHED_COPIES.get(this.autopilot.state, this.key) ?? []
  }

  private update(change: (names: readonly string[]) => readonly string[]): void {
    const {state} = this.autopilot
    state.transaction(() => UNFINISHED_COPIES.set(state, this.key, change(this.unfinished())))
  }
}
