import {createHmac} from 'node:crypto'
import {isAtLeast} from '../../schema/release.js'
import {sameText} from '../access/secrets.js'
import type {World} from '../kernel/world.js'

/** How long a ticket is valid, and how far in the future it may have been signed. */
const LIFETIME_SECONDS = 40
const FUTURE_SECONDS = 20

/** What a console's ticket is valid for. The ticket does not contain these values, but its signature depends on them. */
interface ConsoleClaim {
  /** `user@realm` or `user@realm!token`. */
  readonly user: string
  /** `/vms/100` or `/nodes/pve1`. */
  readonly path: string
  readonly port: number | string
}

/** `PVEVNC:HEXTIME::SIGNATURE`. */
export function makeConsoleTicket(world: World, claim: ConsoleClaim): string {
  const plain = `PVEVNC:${world.clock.now().toString(16).toUpperCase().padStart(8, '0')}`
  return `${plain}::${signature(world, plain, claim)}`
}

/** Verifies a ticket, and ignores a VNC password in front of it. */
export function isConsoleTicket(world: World, claim: ConsoleClaim, ticket: string): boolean {
  const [, plain, hex, signed] = /^(?:[!-~]{8}:)?(PVEVNC:([\dA-F]{8}))::([^:\s]+)$/.exec(ticket) ?? []
  if (plain === undefined || hex === undefined || signed === undefined) return false

  const age = world.clock.now() - Number.parseInt(hex, 16)
  return age < LIFETIME_SECONDS && age > -FUTURE_SECONDS && sameText(signature(world, plain, claim), signed)
}

/** Since 9.x tickets are valid for one port; before, for all consoles of a path. */
function signature(world: World, plain: string, {path, port, user}: ConsoleClaim): string {
  const what = isAtLeast(world.release, '9.2') ? `${user}:${path}:${port}` : `${user}:${path}`
  return createHmac('sha512', world.meta.authKey).update(`${plain}:${what}`).digest('base64')
}
