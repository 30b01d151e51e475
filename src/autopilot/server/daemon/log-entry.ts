/** One entry in the daemon's log. */
export interface LogEntry {
  /** When the log entry was written, in ISO 8601. */
  readonly time: string
  readonly message: string
}
