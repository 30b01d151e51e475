import {ok, Result, ResultAsync} from 'neverthrow'
import {backupGrants} from '../../domain/access/backup-privileges.js'
import {createsGuest, type ParsedCommandLine} from '../../domain/access/command-line.js'
import {
  byPath,
  grantsFor,
  missingSettings,
  recordedUses,
  type PathPrivileges,
} from '../../domain/access/command-privileges.js'
import {creationGrants} from '../../domain/access/creation-privileges.js'
import {firewallGrants} from '../../domain/access/firewall-privileges.js'
import {flagGrants} from '../../domain/access/flag-privileges.js'
import {grantFlag, grantOf, type Grantee} from '../../domain/access/grant-commands.js'
import type {Role} from '../../domain/access/grant.js'
import {poolGrants} from '../../domain/access/pool-visibility.js'
import {DEFAULT_SEED_STORAGE, seedGrants, usesSeed} from '../../domain/access/seed-privileges.js'
import {fail, type Failure} from '../../domain/failure.js'
import {findGuestsByName} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {GrantRepository} from '../../repositories/access/grants.js'
import {Service} from '../service.js'
import {compareReleases, ReleaseGate} from './release.js'

export interface CheckedPrivilege {
  readonly privilege: string
  readonly path: string
  readonly granted: boolean
}

/** Determines which privileges a login needs for a command. */
export class CommandAccess extends Service {
  private readonly access = this.pve.repository(AccessRepository)

  /** The smallest set of privileges that is enough for all of these commands. */
  needed(lines: readonly ParsedCommandLine[], seedStorage?: string): ResultAsync<readonly PathPrivileges[], Failure> {
    return this.grantsByLine(lines, seedStorage).map((grants) => byPath(grants.flat()))
  }

  /** The privileges of each command, e.g. `/vms VM.Audit`. */
  grantsByLine(
    lines: readonly ParsedCommandLine[],
    seedStorage = DEFAULT_SEED_STORAGE,
  ): ResultAsync<(readonly string[])[], Failure> {
    return this.pve
      .service(ReleaseGate)
      .release()
      .andThen((release) => Result.combine(lines.map((line) => commandGrants(line, release, seedStorage))))
  }

  /**
   * Checks whether this login has the privileges that a command needs.
   * @param paths ACL paths to check, e.g. `/storage/nas`. Default: the guests in the command line, or else all paths
   */
  check(line: ParsedCommandLine, paths: readonly string[]): ResultAsync<readonly CheckedPrivilege[], Failure> {
    const seedStorage = paths.find((path) => path.startsWith('/storage/'))?.split('/')[2]
    return this.steps(async function* () {
      const needed = yield* this.needed([line], seedStorage)
      const guests = yield* this.guestPaths(line)
      const placed = needed.flatMap(({path: top, privileges}) => {
        const chosen = paths.filter((path) => path.startsWith(`${top}/`))
        const named = chosen.length === 0 && top === '/vms' ? guests : chosen
        return privileges.flatMap((privilege) =>
          (named.length > 0 && !isForNewGuest(line, privilege) ? named : [top]).map((path) => `${path} ${privilege}`),
        )
      })

      return this.checkEach(byPath(placed))
    })
  }

  /** The roles of the cluster, which every login may read. */
  roles(): ResultAsync<Role[], Failure> {
    return this.pve.repository(GrantRepository).roles()
  }

  /** Checks whether this login has these privileges on exactly these paths. */
  checkEach(needed: readonly PathPrivileges[]): ResultAsync<readonly CheckedPrivilege[], Failure> {
    const checked = needed.map(({path, privileges}) =>
      this.held(path).map((held) =>
        privileges.map((privilege) => ({privilege, path, granted: held.includes(privilege)})),
      ),
    )
    return ResultAsync.combine(checked).map((all) => all.flat())
  }

  /**
   * Adds the missing privilege, and the command that grants it, to a refusal. Other failures are returned unchanged.
   * @param line the refused command
   */
  async explain(failed: Failure, grantee: Grantee, line: ParsedCommandLine | undefined): Promise<Failure> {
    const {path, privileges, reason} = failed.details ?? {}
    if (reason === 'privilege-missing') {
      return this.withGrant(failed, {path: path as string, privileges: privileges as string[]}, grantee)
    }

    if (reason !== 'forbidden' || line === undefined) return failed

    // Some refusals do not name the missing privilege, so the known privileges of the command are checked.
    const checked = await this.check(line, []).unwrapOr([])
    const denied = checked.filter(({granted}) => !granted)
    const missing = byPath(denied.map((requirement) => `${requirement.path} ${requirement.privilege}`))
    const [first, ...others] = missing
    if (first === undefined) return failed
    if (others.length === 0 && first.privileges.length === 1) return this.withGrant(failed, first, grantee)

    const list = missing.map((gap) => `${gap.privileges.join(', ')} on ${gap.path}`).join('; ')
    const command = homelab`auth role ${[line.command, ...flagsToRepeat(line)].join(' ')} ${grantFlag(grantee)}`
    return {
      ...failed,
      hint: prose`Missing privileges: ${list}. To see the commands that grant them: ${command}`,
      details: {...failed.details, missing},
    }
  }

  private async withGrant(failed: Failure, missing: PathPrivileges, grantee: Grantee): Promise<Failure> {
    const {path, privileges} = missing
    const facts = await ResultAsync.combine([this.held(path), this.roles()] as const)
    return facts.match(
      ([held, roles]): Failure => ({
        ...failed,
        hint: prose`${privileges.join(' or ')} is missing on ${path}. To grant it${toWhom(grantee)}: ${grantOf(missing, held, roles, grantee)}`,
        details: {...failed.details, reason: 'privilege-missing', path, privileges},
      }),
      () => failed,
    )
  }

  private held(path: string): ResultAsync<readonly string[], Failure> {
    return this.access.permissions(path).map((permissions) => Object.keys(permissions[path] ?? {}))
  }

  private guestPaths({words}: ParsedCommandLine): ResultAsync<readonly string[], Failure> {
    return this.cluster
      .resources('vm')
      .map(({guests}) => words.flatMap((word) => findGuestsByName(guests, word).map(({vmid}) => `/vms/${vmid}`)))
  }
}

/**
 * Returns the privileges that a command line needs, e.g. `/vms VM.Audit`.
 * @param release release of the server, e.g. `9.1`
 * @returns `not-found` if the command has neither rules nor recorded uses; `usage` if the line lacks a setting
 */
function commandGrants(
  line: ParsedCommandLine,
  release: string,
  seedStorage: string,
): Result<readonly string[], Failure> {
  const forFlags = flagGrants(line, release)
  const additional = [...poolGrants(line), ...forFlags]
  if (usesSeed(line)) additional.push(...seedGrants(seedStorage, release))

  // The guest agent tells which VM serves the target. Before release 9, that privilege would also run programs.
  const findsServer = line.command === 'proxmox storage drain' && compareReleases(release, '9.0') >= 0
  if (findsServer) additional.push('/vms VM.GuestAgent.Audit')

  const derived = grantsByRule(line, release)
  if (derived !== undefined) return ok([...derived, ...additional])

  const uses = recordedUses(line, release)
  if (uses.length === 0) {
    return fail('not-found', `the privileges for "${line.command}" are not known`, {
      hint: unknownPrivilegesHint(line.command),
    })
  }

  // The rule of a flag such as --unset already covers every setting.
  const settings = missingSettings(line, uses)
  if (settings.length > 0 && forFlags.length === 0) {
    return fail('usage', `missing setting: the privileges for "${line.command}" depend on what it sets`, {
      hint: prose`for example: ${homelab`auth role ${`${line.command} ${settings[0]}`}`}`,
      details: {settings},
    })
  }

  // No recorded use has this setting, so each would add a privilege that it does not need.
  if (settings.length > 0) return ok(['/vms VM.Audit', ...additional])
  return ok([...grantsFor(line.options, uses), ...additional])
}

/** Returns the privileges of a command that has its own rules, or undefined if it relies on its recorded uses. */
export function grantsByRule(line: ParsedCommandLine, release: string): readonly string[] | undefined {
  // These need only the addresses of guests. `ssh` reads the host keys and the state of cloud-init if it may.
  if (['proxmox vm ssh', 'proxmox guest ssh', 'proxmox guest list'].includes(line.command)) {
    return grantsFor([], recordedUses({command: 'proxmox vm ip'}, release))
  }

  if (line.command === 'proxmox lxc ssh') return grantsFor([], recordedUses({command: 'proxmox lxc ip'}, release))
  if (line.command === 'proxmox lxc start' && line.options.includes('--trial')) {
    // A trial reaches the node as `exec` does.
    const grants = [line.command, 'proxmox lxc exec'].flatMap(
      (command) => grantsFor([], recordedUses({command}, release)) ?? [],
    )
    return [...new Set(grants)]
  }

  // These commands cannot be recorded, because they power the nodes off.
  if (line.command === 'proxmox cluster shutdown' || line.command === 'proxmox cluster start') {
    // The addresses of guests tell which of them serve a storage.
    const addresses = grantsFor([], recordedUses({command: 'proxmox vm ip'}, release))
    const reading = ['/ Sys.Audit', '/nodes Sys.Audit', '/storage Datastore.Audit', '/vms VM.Audit']
    const changing = ['/ Sys.Console', '/nodes Sys.PowerMgmt', '/vms VM.PowerMgmt']
    // The backups of jobs belong to root.
    if (line.command === 'proxmox cluster shutdown') changing.push('/nodes Sys.Modify')

    return [...new Set([...reading, ...addresses, ...changing])]
  }

  if (line.command.startsWith('proxmox node maintenance ') && compareReleases(release, '9.3') >= 0) {
    return ['/ Sys.Audit', '/ Sys.Modify']
  }

  const onlyListsUpdates = line.command === 'proxmox node updates' && !line.options.includes('--refresh')
  if (onlyListsUpdates && compareReleases(release, '9.3') >= 0) return ['/nodes Sys.Audit']
  if (line.newGuests === undefined) return backupGrants(line, release) ?? firewallGrants(line)

  const type = line.command === 'proxmox vm create' ? 'qemu' : 'lxc'
  return line.newGuests.flatMap((settings) => creationGrants(type, settings, release))
}

/**
 * True if the privilege applies to the guest that the command creates. The guests on the command line are then only its
 * source.
 */
function isForNewGuest(line: ParsedCommandLine, privilege: string): boolean {
  return createsGuest(line) && privilege !== 'VM.Clone'
}

/**
 * The flags to pass to `auth role`. Values are included only if they name further settings, because other values may be
 * secret.
 */
function flagsToRepeat({args, newGuests, options}: ParsedCommandLine): readonly string[] {
  if (newGuests === undefined) return options

  const kept = args.flatMap((word, index) => {
    if (/^(?:-f|--file|--class)$/.test(word)) return [word, shellWord(args[index + 1] ?? '')]
    return /^(?:-f.|--file=|--class=)/.test(word) ? [shellWord(word)] : []
  })
  return [...kept, ...options.filter((option) => option !== '--file' && option !== '--class')]
}

const toWhom = ({kind}: Grantee): string =>
  kind === 'token' ? ' to the token (or to its user, if the token has no privilege separation)' : ''

function unknownPrivilegesHint(command: string): string {
  if (/^proxmox (diff|export|plan)$/.test(command)) return 'Grant the role PVEAuditor on /'
  if (/^proxmox (apply|destroy|undo)$/.test(command)) {
    return 'The required privileges depend on the changes. The role Administrator on / covers all kinds of resources'
  }

  return 'run the command: if it is refused, the error names the missing privilege'
}
