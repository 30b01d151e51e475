import type {Call} from '../../kernel/call.js'
import {die} from '../../kernel/pve-error.js'
import type {TokenRecord} from '../../kernel/state.js'
import {tokenPolicy} from '../cluster/options.js'

type Limits = Pick<TokenRecord, 'expire' | 'privsep'>

/** The expiry of a new token that was requested without one, in epoch seconds; 0 means never. */
export function defaultExpiry(call: Call): number {
  const policy = tokenPolicy(call)
  const lifetime = Number(policy['max-lifetime'] ?? 0)
  return Number(policy['default-to-max-lifetime']) === 1 && lifetime > 0
    ? Math.floor(call.world.clock.now()) + lifetime
    : 0
}

/**
 * Applies the datacenter's token policy to a new token, or to the values that an update changes. Of the real messages,
 * only the words `datacenter token policy` are known.
 * @throws PveError 500
 */
export function checkTokenPolicy(call: Call, token: Limits, before?: Limits): void {
  const policy = tokenPolicy(call)
  const isSet = (key: string) => Number(policy[key] ?? 0) > 0
  if (isSet('require-privilege-separation') && !token.privsep && before?.privsep !== false) {
    die('datacenter token policy requires privilege separation')
  }

  if (token.expire === before?.expire) return

  if (token.expire === 0 && (isSet('require-expiry') || isSet('max-lifetime'))) {
    die('datacenter token policy requires an expiration date')
  }

  if (isSet('max-lifetime') && token.expire > call.world.clock.now() + Number(policy['max-lifetime'])) {
    die('expiration date exceeds the maximum lifetime of the datacenter token policy')
  }

  const isExtended = before !== undefined && before.expire !== 0 && (token.expire === 0 || token.expire > before.expire)
  const isExempt = isSet('allow-extension-on-regenerate') && call.flag('regenerate') === true
  if (isExtended && isSet('disallow-expiry-extension') && !isExempt) {
    die('datacenter token policy does not allow extending the expiration date')
  }
}
