import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import type {DrainJournal} from '../../domain/migration/journal.js'
import type {StateFile} from '../../domain/state-file.js'

/** Stores the journal of one node in one cluster. */
export type JournalStore = Omit<StateFile<DrainJournal>, 'path'>

/** Writes the journal of a running drain. Only the last process to take over the journal may change it. */
export class JournalKeeper {
  private constructor(
    private readonly store: JournalStore,
    private current: DrainJournal,
  ) {}

  /** Takes the journal over from any other process. */
  static take(store: JournalStore, journal: DrainJournal): Result<JournalKeeper, Failure> {
    return store.write(journal).map(() => new JournalKeeper(store, journal))
  }

  get journal(): DrainJournal {
    return this.current
  }

  change(next: (journal: DrainJournal) => DrainJournal): Result<void, Failure> {
    return this.checkOwnership().andThen(() => {
      const changed = next(this.current)
      return this.store.write(changed).map(() => {
        this.current = changed
      })
    })
  }

  remove(): Result<void, Failure> {
    return this.checkOwnership().andThen(() => this.store.remove())
  }

  private checkOwnership(): Result<void, Failure> {
    return this.store.read().andThen((stored) =>
      stored?.run === this.current.run
        ? ok(undefined)
        : fail('conflict', `another process has taken over the drain of ${this.current.node}`, {
            hint: 'Wait for that process; it also tracks the moves that were started here',
            details: {node: this.current.node},
          }),
    )
  }
}
