import {command} from '../checks/command.js'
import {compose} from '../checks/compose.js'
import {dns} from '../checks/dns.js'
import {docker} from '../checks/docker.js'
import {guest} from '../checks/guest.js'
import {http} from '../checks/http.js'
import type {CheckKind, InsideCheck} from '../checks/kind.js'
import {ping} from '../checks/ping.js'
import {plugin} from '../checks/plugin.js'
import {push} from '../checks/push.js'
import {systemd} from '../checks/systemd.js'
import {tcp} from '../checks/tcp.js'
import {unraid} from '../checks/unraid.js'
import type {HealthCheck} from '../settings/health-check.js'

/** All types of health checks, in the order in which the documentation lists them. */
export const CHECKS: readonly CheckKind[] = [
  http,
  tcp,
  dns,
  ping,
  push,
  command,
  systemd,
  docker,
  unraid,
  plugin,
  compose,
  guest,
]

/** Returns the implementation of a health check. The config schema guarantees that it exists. */
export function kindOf({type}: Pick<HealthCheck, 'type'>): CheckKind {
  return CHECKS.find((kind) => kind.type === type || kind.otherTypes?.includes(type))!
}

/**
 * Converts a health check to a script that runs inside a guest without a network. Returns undefined if the check type
 * does not support that.
 */
export function insideCheck(check: HealthCheck): InsideCheck | undefined {
  return kindOf(check).inside?.(check)
}
