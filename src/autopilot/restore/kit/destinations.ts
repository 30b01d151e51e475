/** Chooses the destinations that a recovery kit opens, and collects their passwords and SSH logins. */

import {ok, type Result} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {DestinationSettings} from '../../core/settings/settings.js'
import {bundleTargets, destinationsOf, isEncrypted} from '../../core/settings/target.js'
import {NO_CLUSTER} from '../survival/cluster-map.js'
import {Locations} from '../survival/locations.js'
import {locateHosts} from '../survival/placements.js'
import {accessTo} from './access.js'
import type {OtherDestination} from './file.js'
import {otherSection} from './printed.js'
import {sshInKit} from './ssh.js'

/**
 * Chooses the backup destination that a recovery kit opens first. Returns undefined if no destination holds a recovery
 * bundle. Fails with `not-found` if the named one holds none.
 */
export function kitDestination(
  autopilot: Autopilot,
  name: string | undefined,
): Result<DestinationSettings | undefined, Failure> {
  const candidates = bundleTargets(autopilot.settings).map(({destination}) => destination)
  if (name === undefined) return ok(bestFirst(autopilot, candidates)[0])

  const named = candidates.find((destination) => destination.name === name)
  const hint = `Destinations with a recovery bundle (config backup): ${candidates.map((other) => other.name).join(', ') || 'none'}`
  return named === undefined
    ? fail('not-found', `--destination: ${name} holds no recovery bundle (config backup)`, {hint})
    : ok(named)
}

/**
 * True if a destination can stand in for all other passwords. Its recovery bundle has them because it is encrypted, and
 * no disaster destroys both an off-site destination and this machine.
 */
export async function safeguardsSecrets(autopilot: Autopilot, destination: DestinationSettings): Promise<boolean> {
  return isEncrypted(destination.backup) && isOffSite(await locateHosts(autopilot, NO_CLUSTER), destination)
}

/**
 * Collects the SSH logins and the passwords that a recovery kit needs for the destinations besides its first one. A
 * password that cannot be read is listed in `missing`.
 * @param first undefined if the kit contains the config file, which has all passwords
 */
export async function otherDestinations(
  autopilot: Autopilot,
  first: DestinationSettings | undefined,
): Promise<{others: OtherDestination[]; sections: Record<string, unknown>; missing: string[]}> {
  const needsPasswords = first !== undefined && !(await safeguardsSecrets(autopilot, first))
  const destinations = destinationsOf(autopilot.settings).filter(({name}) => name !== first?.name)
  const others: OtherDestination[] = []
  const sections: Record<string, unknown> = {}
  const missing: string[] = []
  for (const destination of bestFirst(autopilot, destinations)) {
    const {backup, name} = destination
    const read = needsPasswords && isEncrypted(backup) ? await accessTo(autopilot, destination) : undefined
    if (read?.isErr()) missing.push(`the password of ${name}, which could not be read: ${read.error.message}`)

    const access = read?.unwrapOr(undefined)
    if (access !== undefined) sections[otherSection('access', name)] = [access]

    const login = await sshInKit(destination, autopilot.programs)
    if (login !== undefined) sections[otherSection('ssh', name)] = login.ssh
    if (access === undefined && login === undefined) continue

    const address = access ?? defined({repository: backup.repository})
    others.push({destination: name, ...address, ...defined({ssh: login?.ssh})})
    missing.push(...(login?.missing ?? []))
  }

  return {others, sections, missing}
}

/** In order of importance, a destination should be in use (not paused), off-site, hold all services, be immutable and be encrypted. */
function bestFirst(autopilot: Autopilot, destinations: readonly DestinationSettings[]): DestinationSettings[] {
  const locations = new Locations(autopilot, NO_CLUSTER)
  const score = (destination: DestinationSettings): number => {
    const {backup, isImmutable, isPaused, isPrimary, services} = destination
    const merits = [
      !isPaused,
      isOffSite(locations, destination),
      services === undefined,
      isImmutable === true,
      isRemote(destination),
      isEncrypted(backup),
      !isPrimary,
    ]
    return merits.reduce((sum, merit) => 2 * sum + Number(merit), 0)
  }

  return destinations.toSorted((a, b) => score(b) - score(a))
}

function isRemote({backup: {repository}}: DestinationSettings): boolean {
  return repository !== undefined && !repository.startsWith('/')
}

/** Ignores what is mounted. Otherwise, the recovery kit could change whenever a disk is plugged in. */
function isOffSite(locations: Locations, destination: DestinationSettings): boolean {
  const isDeclared = destination.location !== undefined
  return (isDeclared || isRemote(destination)) && locations.ofDestination(destination).isElsewhere
}
