/** How far back the crashes of a container count. */
export const CRASH_WINDOW_MS = 15 * 60_000

/** What a health check has seen of a container, so that the next one can tell what happened in between. */
export interface SeenContainer {
  readonly id: string
  /** The name of its Compose service, or else its own. */
  readonly name: string
  /** Docker's `StartedAt`. */
  readonly startedAt: string
  /** False while it waits for a restart. */
  readonly isRunning: boolean
  /** How often its restart policy has started it since the last start by a command. */
  readonly restartCount: number
  /** Set if it has only just started after a crash. A crash loop passes each check that comes at such a moment. */
  readonly isBetweenCrashes?: true
  /** The IDs of the containers whose network it uses. */
  readonly providers?: readonly string[] | undefined
}

export interface Crash {
  /** The ID and the name from `SeenContainer`. */
  readonly id: string
  readonly name: string
  /** Absent if Docker has forgotten the event. */
  readonly agoMs?: number
}

/** What the containers of a check have done since the previous check. */
export interface ContainerNews {
  readonly seen: readonly SeenContainer[]
  readonly crashes: readonly Crash[]
  /** True if a command has stopped, restarted or replaced one of them. */
  readonly wasRestartedByHand: boolean
}

/** Lets a health check report what it cannot see in one moment. */
export interface CrashWatch {
  /** What the previous check of the service has seen. */
  readonly known: readonly SeenContainer[]
  report(news: ContainerNews): void
}
