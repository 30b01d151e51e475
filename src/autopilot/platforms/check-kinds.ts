import type {CheckKind, InsideCheck} from '../core/drivers/check.js'
import type {HealthCheck} from '../core/settings/health-check.js'
import {command} from '../monitoring/checks/command.js'
import {dns} from '../monitoring/checks/dns.js'
import {guest} from '../monitoring/checks/guest.js'
import {http} from '../monitoring/checks/http.js'
import {ping} from '../monitoring/checks/ping.js'
import {pluginCheck} from '../monitoring/checks/plugin.js'
import {push} from '../monitoring/checks/push.js'
import {systemd} from '../monitoring/checks/systemd.js'
import {tcp} from '../monitoring/checks/tcp.js'
import {compose} from './docker/compose/check.js'
import {docker, isContainerCheck} from './docker/container-check.js'
import {unraid} from './unraid/check.js'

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
  pluginCheck,
  compose,
  guest,
]

/** Returns the implementation of a health check. The config schema guarantees that it exists. */
export function checkKindOf(check: Partial<HealthCheck> & Pick<HealthCheck, 'type'>): CheckKind {
  if (isContainerCheck(check)) return docker

  const {type} = check
  return CHECKS.find((kind) => kind.type === type || kind.otherTypes?.includes(type))!
}

/**
 * Converts a health check to a script that runs inside a guest without a network. Returns undefined if the check type
 * does not support that.
 */
export function insideCheck(check: HealthCheck): InsideCheck | undefined {
  return checkKindOf(check).inside?.(check)
}
