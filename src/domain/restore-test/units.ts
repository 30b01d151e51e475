import {trimmedLines} from '../text/lines.js'

/** Ends systemd's wait for a network, which otherwise holds back the services of a test guest for two minutes. */
export const SKIP_NETWORK_WAIT = "systemctl stop --no-block '*-wait-online.service'"

/** A line of `FAILED_UNITS`. Only the characters of systemd.unit(5) match, because the guest may be hostile. */
const FAILED_LINE = /^([\w:.@\\-]{1,255}) failed$/
const NEEDS_NETWORK =
  /wait-online|^(?:networking|ifup@.*|dhclient.*|wg-quick@.*|cloud-(?:init.*|config|final)|chrony-wait|ntpdate|systemd-time-wait-sync|apt-daily.*|dnf-makecache|fwupd-refresh|motd-news|certbot)\.service$/
const NEEDS_HOST =
  /^(?:(?:sys|dev|proc|run)-.*\.(?:auto)?mount|tmp\.mount|systemd-(?:modules-load\.service|journald-audit\.socket))$/

/** The failed units of a test guest. */
export interface FailedUnits {
  /** Those that have not failed in the original. */
  readonly broken: readonly string[]
  /** Those that may have nothing to do with the backup. */
  readonly doubtful: readonly string[]
}

/** Reads the output of `FAILED_UNITS`. Omits the units that cannot work without a network, or in a container. */
export function parseFailedUnits(output: string): string[] {
  return trimmedLines(output)
    .flatMap((line) => FAILED_LINE.exec(line)?.[1] ?? [])
    .filter((unit) => !NEEDS_NETWORK.test(unit) && !NEEDS_HOST.test(unit))
}

/** @param inOriginal the failed units of the original, or undefined if it cannot be asked */
export function compareUnits(failed: readonly string[], inOriginal: readonly string[] | undefined): FailedUnits {
  if (inOriginal === undefined) return {broken: [], doubtful: failed}
  const added = failed.filter((unit) => !inOriginal.includes(unit))
  // The name of a mount does not tell whether it is a network share.
  const isMount = (unit: string): boolean => /\.(?:auto)?mount$/.test(unit)
  return {broken: added.filter((unit) => !isMount(unit)), doubtful: added.filter((unit) => isMount(unit))}
}
