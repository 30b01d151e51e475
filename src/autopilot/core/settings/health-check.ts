import {isPrivate, parseIp} from '../../../domain/text/ip-address.js'

/**
 * A health check with its type-specific settings, which its `CheckKind` defines. The built-in "guest is running" check
 * does not use this type, because it reads the cluster's guest list instead.
 */
export interface HealthCheck extends Readonly<Record<string, unknown>> {
  readonly type: string
  readonly timeoutMs: number
  /** Default: `monitoring.interval`. */
  readonly everyMs?: number
  /** Default: that of `monitoring`. */
  readonly failureThreshold?: number
}

/** Matches host names that exist only in a local network. The last two endings come from home routers. */
const LOCAL_NAME =
  /^[^.]+$|\.(?:lan|local|localdomain|localhost|home|internal|intranet|private|home\.arpa|test|fritz\.box|speedport\.ip)$/i

/** True if a host is reached through an internet connection, judging by its name or address. */
export function isPublic(host: string): boolean {
  const ip = parseIp(host)
  return ip === undefined ? !LOCAL_NAME.test(host) : !isPrivate(ip)
}

/** True if a service has at least one health check. Without one, its health is unknown. */
export function isChecked({checks, guest}: {readonly checks: readonly unknown[]; readonly guest?: object}): boolean {
  return checks.length > 0 || guest !== undefined
}

export interface Dependent {
  readonly name: string
  readonly dependsOn: readonly string[]
}

/**
 * Finds unknown services and cycles in `depends_on`.
 * @param areAll false if the list of services may be incomplete, in which case unknown names are accepted
 */
export function dependencyProblems(services: readonly Dependent[], areAll = true): string[] {
  const known = new Map(services.map((service) => [service.name, service.dependsOn]))
  const needs = (name: string, wanted: string, seen = new Set<string>()): boolean =>
    (known.get(name) ?? []).some(
      (dependency) =>
        dependency === wanted ||
        (!seen.has(dependency) && seen.add(dependency).size > 0 && needs(dependency, wanted, seen)),
    )
  return services.flatMap(({dependsOn, name}) => [
    ...dependsOn
      .filter((dependency) => areAll && !known.has(dependency))
      .map((dependency) => `${name} depends on ${dependency}, which is not a service in the config file`),
    ...(needs(name, name) ? [`${name} depends on itself`] : []),
  ])
}
