import {defined} from '../../domain/defined.js'
import type {CurrentGuestStatus, UsagePoint} from '../../domain/guest/current-status.js'
import {asFlag, asNumber, asRounded, asText, type Fields} from '../reply.js'
import type {GuestRef} from './guest-api.js'

/** Parses the current state of a guest from `…/status/current`. */
export function parseGuestStatus(row: Fields, {type}: GuestRef): CurrentGuestStatus {
  return defined({
    status: asText(row.qmpstatus) ?? asText(row.status) ?? 'unknown',
    template: asFlag(row.template),
    haManaged: asFlag((row.ha as Fields | undefined)?.managed),
    lock: asText(row.lock),
    agentEnabled: type === 'qemu' ? asFlag(row.agent) : undefined,
    cpus: asNumber(row.cpus),
    cpuUsage: asNumber(row.cpu),
    memoryBytes: asNumber(row.maxmem),
    memoryUsedBytes: asNumber(row.mem),
    memoryHostBytes: asNumber(row.memhost),
    diskBytes: asNumber(row.maxdisk),
    diskUsedBytes: type === 'lxc' ? asNumber(row.disk) : undefined,
    uptimeSeconds: asNumber(row.uptime),
  })
}

/** Parses one point of a guest's usage history. Values that were not measured are absent, not zero. */
export function pointFrom(row: Fields, {type}: GuestRef): UsagePoint {
  return defined({
    time: new Date((asNumber(row.time) ?? 0) * 1000).toISOString(),
    cpuUsage: asNumber(row.cpu),
    memoryUsedBytes: asRounded(row.mem),
    diskUsedBytes: type === 'lxc' ? asRounded(row.disk) : undefined,
    netInBytesPerSecond: asRounded(row.netin),
    netOutBytesPerSecond: asRounded(row.netout),
    diskReadBytesPerSecond: asRounded(row.diskread),
    diskWriteBytesPerSecond: asRounded(row.diskwrite),
  })
}
