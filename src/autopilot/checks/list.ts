import {command} from './command.js'
import {compose} from './compose.js'
import {dns} from './dns.js'
import {docker} from './docker.js'
import {guest} from './guest.js'
import {http} from './http.js'
import type {CheckKind} from './kind.js'
import {ping} from './ping.js'
import {plugin} from './plugin.js'
import {push} from './push.js'
import {systemd} from './systemd.js'
import {tcp} from './tcp.js'
import {unraid} from './unraid.js'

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
