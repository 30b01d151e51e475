import type {Usage} from '../guest.js'
/** The current state of a guest as its node reports it (`GET …/status/current`). Values that Proxmox VE did not report are absent. */
export interface CurrentGuestStatus extends Usage {
  /** `running`, `stopped`, or a state of QEMU: `paused`, `prelaunch`, `postmigrate` … */
  readonly status: string
  readonly template: boolean
  readonly haManaged: boolean
  /** The lock that prevents changes: `backup`, `migrate` … */
  readonly lock?: string
  /** True if the guest agent is enabled in the configuration; absent for containers. */
  readonly agentEnabled?: boolean
  /** Memory that the VM uses on the node, including overhead; VMs on 9.x only. */
  readonly memoryHostBytes?: number
}

/** Average usage during one step of a guest's history. If nothing was measured, only the time is present. */
export interface UsagePoint {
  /** End of the step, ISO 8601 UTC. */
  readonly time: string
  readonly cpuUsage?: number
  readonly memoryUsedBytes?: number
  readonly diskUsedBytes?: number
  readonly netInBytesPerSecond?: number
  readonly netOutBytesPerSecond?: number
  readonly diskReadBytesPerSecond?: number
  readonly diskWriteBytesPerSecond?: number
}

/** Time spans of a guest's history; `decade` exists for nodes only. */
export const HISTORY_SPANS = ['hour', 'day', 'week', 'month', 'year'] as const
export type HistorySpan = (typeof HISTORY_SPANS)[number]
