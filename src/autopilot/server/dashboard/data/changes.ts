import type {RunRow} from '../../../core/runs/history.js'
import type {TransferStatus} from '../../../core/settings/transfer.js'
import type {AutopilotState} from '../../../core/state/state.js'
import type {Facts, ServiceRow} from './facts.js'

type StateChange =
  | {readonly event: 'alerts'; readonly data: {readonly waiting: number}}
  | {readonly event: 'run'; readonly data: RunRow}
  | {readonly event: 'service'; readonly data: ServiceRow}

type Change = StateChange | {readonly event: 'transfers'; readonly data: readonly TransferStatus[]}

const INTERVAL_MS = 1000
const RECENT_RUNS = 20
/**
 * Database fields that change with every health check. They are ignored when detecting changes, so that they do not
 * trigger page refreshes.
 */
const VOLATILE_FIELDS = {backupAgeSeconds: 0, checkedAt: '', evidence: [], responseMs: 0, uptime: 0}

/** Polls the state database and notifies listeners of changes, including changes made by other processes. */
export class Changes {
  private readonly listeners = new Set<(changes: readonly Change[]) => void>()
  private timer: NodeJS.Timeout | undefined
  private version = ''
  private transfers = '[]'
  private known = new Map<string, string>()

  constructor(
    private readonly state: AutopilotState,
    private readonly facts: Facts,
    private readonly onError: (error: Error) => void,
    private readonly countWaitingAlerts: () => number,
  ) {}

  /** Adds a listener, and returns a function that removes it. */
  listen(listener: (changes: readonly Change[]) => void): () => void {
    if (this.listeners.size === 0) {
      this.changedRows()
      this.timer = setInterval(() => this.poll(), INTERVAL_MS)
    }

    this.listeners.add(listener)
    return () => {
      this.listeners.delete(listener)
      if (this.listeners.size === 0) clearInterval(this.timer)
    }
  }

  private poll(): void {
    try {
      const batch = [...this.changedRows(), ...this.changedTransfers()]
      if (batch.length > 0) for (const listener of this.listeners) listener(batch)
    } catch (error) {
      this.onError(error as Error)
    }
  }

  private changedTransfers(): Change[] {
    const data = this.facts.transfers()
    const before = this.transfers
    this.transfers = JSON.stringify(data)
    return this.transfers === before ? [] : [{event: 'transfers', data}]
  }

  private changedRows(): Change[] {
    const version = this.state.version()
    if (version === this.version) return []

    this.version = version
    const current: StateChange[] = [
      ...this.facts.runs(RECENT_RUNS).map((data) => ({event: 'run', data}) as const),
      ...this.facts.services().map((data) => ({event: 'service', data}) as const),
      {event: 'alerts', data: {waiting: this.countWaitingAlerts()}},
    ]
    const before = this.known
    this.known = new Map(current.map((change) => [keyOf(change), JSON.stringify({...change.data, ...VOLATILE_FIELDS})]))
    return current.filter((change) => before.get(keyOf(change)) !== this.known.get(keyOf(change)))
  }
}

function keyOf({data, event}: StateChange): string {
  if (event === 'alerts') return event
  return `${event} ${event === 'run' ? data.run : data.name}`
}
