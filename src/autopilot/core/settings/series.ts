/** An entry of `snapshots` in the config file: snapshots on a schedule, of which the newest are kept. */
export interface SnapshotSeries {
  readonly name: string
  /** `all`, or names, VMIDs and selectors. */
  readonly guests: readonly string[]
  readonly schedule: string
  readonly keep: number
}

export const ALL_GUESTS = 'all'

/** True if guests that are created later can belong to the series. */
export function coversFutureGuests({guests}: SnapshotSeries): boolean {
  return guests.some((text) => text === ALL_GUESTS || /[=~]/.test(text))
}
