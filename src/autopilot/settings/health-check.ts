import {contains, parseCidr, parseIp} from '../../domain/text/ip-address.js'

/** A health check with the settings of its kind, which are described in `checks`. Whether a guest is running is read from the cluster instead. */
export interface HealthCheck extends Readonly<Record<string, unknown>> {
  readonly type: string
  readonly timeoutMs: number
}

/** What a problem begins with if the check itself does not work, e.g. because its program is missing. */
export const CANNOT_CHECK = 'cannot check: '

/** Host names that exist only in the local network. */
const LOCAL_NAME = /^[^.]+$|\.(?:lan|local|localdomain|localhost|home|internal|intranet|private|home\.arpa|test)$/i

/** Networks that are reached without an internet connection. 100.64.0.0/10 is used by Tailscale, and by providers behind NAT. */
const PRIVATE = [
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '::1/128',
  'fc00::/7',
  'fe80::/10',
].flatMap((network) => parseCidr(network) ?? [])

/** True if a host is reached through an internet connection, judging by its name or address. */
export function isPublic(host: string): boolean {
  const ip = parseIp(host)
  return ip === undefined ? !LOCAL_NAME.test(host) : !PRIVATE.some((network) => contains(network, ip))
}

/** True if a service has any check. Otherwise its state is unknown. */
export function isChecked({checks, guest}: {readonly checks: readonly unknown[]; readonly guest?: object}): boolean {
  return checks.length > 0 || guest !== undefined
}

interface Dependent {
  readonly name: string
  readonly dependsOn: readonly string[]
}

/**
 * Returns the problems of dependencies between services.
 * @param areAll false if there may be more services, so that unknown names are no problem
 */
export function dependencyProblems(services: readonly Dependent[], areAll = true): string[] {
  const known = new Map(services.map((one) => [one.name, one.dependsOn]))
  const needs = (name: string, wanted: string, seen = new Set<string>()): boolean =>
    (known.get(name) ?? []).some(
      (one) => one === wanted || (!seen.has(one) && seen.add(one).size > 0 && needs(one, wanted, seen)),
    )
  return services.flatMap(({dependsOn, name}) => [
    ...dependsOn
      .filter((one) => areAll && !known.has(one))
      .map((one) => `${name} depends on ${one}, which is not a service`),
    ...(needs(name, name) ? [`${name} depends on itself`] : []),
  ])
}
