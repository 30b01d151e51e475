import {compact} from '../compact.js'
import {trimmedLines} from '../text/lines.js'

/** Ends systemd's wait for a network, which otherwise holds back the services of a test guest for two minutes. */
export const SKIP_NETWORK_WAIT = "systemctl stop --no-block '*-wait-online.service'"

/** A line of `FAILED_UNITS`. Only the characters of systemd.unit(5) match, because the guest may be hostile. */
const FAILED_LINE = /^([\w:.@\\-]{1,255}) failed$/
const NEEDS_NETWORK =
  /wait-online|^(?:networking|ifup@.*|dhclient.*|wg-quick@.*|cloud-(?:init.*|config|final)|chrony-wait|ntpdate|systemd-time-wait-sync|apt-daily.*|dnf-makecache|fwupd-refresh|motd-news|certbot)\.service$/
const NEEDS_HOST =
  /^(?:(?:sys|dev|proc|run)-.*\.(?:auto)?mount|tmp\.mount|(?:console-getty|(?:container-)?getty@.*)\.service|systemd-(?:modules-load\.service|journald-audit\.socket))$/

/** Each unit becomes a finding, so a hostile guest must not report thousands. */
const MAX_UNITS = 50
const MAX_NAMED_UNITS = 5

/** Reads the output of `FAILED_UNITS`. Omits the units that cannot work without a network, or in a container. */
export function parseFailedUnits(output: string): string[] {
  return compact(trimmedLines(output).map((line) => FAILED_LINE.exec(line)?.[1]))
    .filter((unit) => !NEEDS_NETWORK.test(unit) && !NEEDS_HOST.test(unit))
    .slice(0, MAX_UNITS)
}

/** Failed units never fail a test, because a healthy service may need the network that the test guest lacks. */
export function failedUnitsWarning(units: readonly string[]): string {
  const more = units.length > MAX_NAMED_UNITS ? ` and ${units.length - MAX_NAMED_UNITS} more` : ''
  return `${units.slice(0, MAX_NAMED_UNITS).join(', ')}${more} failed or kept restarting in the test guest, which has no network`
}
