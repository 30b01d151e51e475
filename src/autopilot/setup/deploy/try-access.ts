import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {grantCommands} from '../../../domain/access/grant-commands.js'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {nodeCommand} from '../../../domain/shell/node-commands.js'
import {copyKeyCommand} from '../../../domain/shell/ssh-command.js'
import {inSequence, joinProse, prose, type Prose} from '../../../domain/text/advice.js'
import {AccessRepository} from '../../../repositories/access/access.js'
import type {Pve} from '../../../repositories/pve.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {fanOut, type TargetResult} from '../../../services/operation/fan-out.js'
import type {Autopilot} from '../../core/autopilot.js'
import {asRoot} from '../../core/programs/guest-programs.js'
import {addressOf} from '../../core/programs/remote-host.js'
import type {FindingDraft} from '../../core/state/catalog-records.js'
import {DEPLOY_AGAIN, isDeployedLogin} from '../../platforms/proxmox/deployed.js'
import {shortList} from './grant-text.js'
import {sorted} from './grants.js'
import {namedHosts, type AccessNeeds, type Need, type PrivilegeNeed} from './needs.js'
import {readNeeds} from './read-needs.js'

const PARALLEL = 4
const MAX_OUTPUT_BYTES = 2 ** 16

interface AccessReport {
  /** One test result for the API privileges, and one for SSH to each node and host. */
  readonly results: readonly TargetResult<object>[]
  /** Warnings about API or SSH access that could not be tested. */
  readonly warnings: readonly string[]
}

interface Trial {
  readonly name: string
  readonly run: () => ResultAsync<unknown, Failure> | Promise<Result<unknown, Failure>>
}

/**
 * Tests the API privileges and SSH logins that runs will use, without changing anything. Destinations are tested
 * separately, by listing them.
 * @param batch shares cluster reads with other checks
 */
export async function testAccess(autopilot: Autopilot, batch: object): Promise<AccessReport> {
  const {programs, settings, signal} = autopilot
  const login = settings.monitoring.cluster ? await autopilot.installation.login() : ''
  const warnings: string[] = []
  const onCluster = settings.monitoring.cluster ? await clusterTrials(autopilot, login, batch, warnings) : ok([])
  const {hosts} = namedHosts(settings)
  const trials: Trial[] = [
    ...onCluster.match(
      (found) => found,
      (failed) => [{name: 'privileges', run: async () => err(failed)}],
    ),
    ...hosts.map((host) => ({
      name: `SSH to ${addressOf(host)}`,
      run: () => programs.withNewLogins().run({command: 'true', args: [], host}, {mostBytes: MAX_OUTPUT_BYTES}),
    })),
  ]
  const attempt = async ({run}: Trial): Promise<Result<object, Failure>> =>
    (await run())
      .map(() => ({}))
      .mapErr((failed) => (isDeployedLogin(login) ? {...failed, hint: DEPLOY_AGAIN} : failed))
  return {results: await fanOut(trials, ({name}) => name, attempt, {parallel: PARALLEL, signal}), warnings}
}

/**
 * Reports a problem if a deployed autopilot's API token lacks privileges that the config file now needs. That happens
 * when a guest is new, or has changed its VMID, storage or bridge. Returns undefined if the cluster is unreachable.
 */
export async function missingGrants(autopilot: Autopilot): Promise<FindingDraft[] | undefined> {
  const found = await safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const needs = yield* readNeeds(pve, autopilot.settings, 'deployed-token', autopilot.installation)
    const missing = yield* unmetNeeds(pve, needs)
    // Unless the API token can see all guests, a guest that was not found may still exist under a new VMID.
    const hidden = needs.privileges.some(({path}) => path === '/vms') ? [] : needs.notFound
    const problems = [
      ...(missing.length === 0
        ? []
        : [`lacks privileges on ${shortList(missing.map(({path}) => path))} for ${purposesOf(missing)}`]),
      ...(hidden.length === 0
        ? []
        : [`cannot see ${shortList(hidden)} (if a guest gets a new VMID, the API token loses access to it)`]),
    ]
    const draft: FindingDraft = {
      code: 'access-missing',
      subject: sorted([...compact(missing.map(({service}) => service)), ...hidden]).join('\n'),
      severity: 'problem',
      message: `the deployed autopilot ${problems.join(', and ')}`,
      advice: DEPLOY_AGAIN,
    }
    return ok(problems.length === 0 ? [] : [draft])
  })
  return found.unwrapOr(undefined)
}

/** Formats an access report: one line for everything that works, then each failure with its fix. */
export function accessLines({results}: AccessReport): Prose[] {
  const working = results.filter((result) => result.ok).map(({target}) => target)
  const failures = results
    .filter((result) => !result.ok)
    .map(({error, target}) => joinProse([`${target}: ${error.message}`, error.hint], '\n  '))
  return [...(working.length > 0 ? [`access works: ${working.join(', ')}`] : []), ...failures]
}

function clusterTrials(
  autopilot: Autopilot,
  login: string,
  batch: object,
  warnings: string[],
): ResultAsync<Trial[], Failure> {
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const needs = yield* isDeployedLogin(login)
      ? readNeeds(pve, autopilot.settings, 'this-login', {...autopilot.installation, batch})
      : needsOfOwnLogin(pve, autopilot, batch)
    const trials: Trial[] = [{name: 'privileges', run: () => checkPrivileges(pve, needs, login)}]
    const reasons = needs.nodes.filter(({isAssumed}) => !isAssumed)
    if (reasons.length === 0) return ok(trials)

    const {nodes} = yield* pve.repository(Inventory).resources('node')
    for (const {node, status} of nodes.toSorted((a, b) => a.node.localeCompare(b.node, 'en'))) {
      if (status === 'online') trials.push({name: `SSH to ${node}`, run: () => tryNode(autopilot, pve, node, reasons)})
      else warnings.push(`SSH to ${node} was not tested, because the node is offline`)
    }

    return ok(trials)
  })
}

/**
 * Returns the privileges and SSH logins that the autopilot needs when it runs on this machine, with the user's own
 * Proxmox login. The restrictions in the `deploy` settings do not apply here.
 */
function needsOfOwnLogin(
  pve: Pve,
  {installation, settings}: Autopilot,
  batch: object,
): ResultAsync<AccessNeeds, Failure> {
  const deploy = {restore_in_place: true, start_stop: true}
  return readNeeds(pve, {...settings, deploy}, 'this-login', {...installation, batch}).map((needs) => {
    // Skip privileges that are not essential. Finding guests without backups is optional, and so is pinging the
    // original VM in a restore test.
    const essential = needs.privileges.filter(
      ({privilege, purpose}) => purpose !== 'finding guests without backups' && privilege !== 'VM.GuestAgent.Audit',
    )
    const privileges = essential.map((need) => {
      const vmid = need.purpose === 'restore tests' ? settings.restoreTests.vmids.first : need.guest?.vmid
      return need.path.startsWith('/pool/') ? {...need, path: `/vms/${vmid}`} : need
    })
    return {...needs, privileges}
  })
}

/**
 * Tests SSH to a node by running a command as root, as the autopilot's jobs do. For a non-root SSH user, this also
 * tests sudo. Returns the failures of `Installation.nodeRoute` and `Programs.run`.
 */
export function tryNode(
  autopilot: Autopilot,
  pve: Pve,
  node: string,
  reasons: readonly Need[],
): ResultAsync<unknown, Failure> {
  return safeTry(async function* () {
    const target = yield* autopilot.installation.nodeRoute(pve, node)
    const sudo = target.user === 'root' ? '' : ', and allow sudo without a password'
    const ran = await autopilot.programs
      .withNewLogins()
      .run(asRoot(target, nodeCommand('ping')), {mostBytes: MAX_OUTPUT_BYTES})
    return ran.mapErr((failed) => ({
      ...failed,
      message: `${failed.message} (needed for ${purposesOf(reasons)})`,
      hint: prose`Authorize this machine's SSH key with: ${copyKeyCommand(target)}${sudo}`,
    }))
  })
}

function checkPrivileges(pve: Pve, needs: AccessNeeds, login: string): ResultAsync<void, Failure> {
  return unmetNeeds(pve, needs).andThen((missing) => (missing.length === 0 ? ok() : missingPrivileges(missing, login)))
}

/**
 * Returns the required privileges that the Proxmox login lacks. Each ACL path is queried separately, because
 * permissions set on a guest, pool or storage replace the inherited ones.
 */
function unmetNeeds(pve: Pve, needs: AccessNeeds): ResultAsync<PrivilegeNeed[], Failure> {
  // The check for full disks is optional: it skips the VMs that it may not read.
  const certain = needs.privileges.filter(({isAssumed, purpose}) => !isAssumed && purpose !== 'finding full disks')
  const missingOn = (path: string): ResultAsync<PrivilegeNeed[], Failure> =>
    pve
      .repository(AccessRepository)
      .permissions(path)
      .map((held) => certain.filter((need) => need.path === path && !(need.privilege in Object(held[path]))))
  const paths = [...new Set(certain.map(({path}) => path))]
  const checks = fanOut(paths, (path) => path, missingOn, {parallel: PARALLEL})
  return ResultAsync.fromSafePromise(checks).andThen((results) => {
    const failed = results.find((result) => !result.ok)
    return failed === undefined ? ok(results.flatMap((result) => (result.ok ? result.value : []))) : err(failed.error)
  })
}

function missingPrivileges(missing: readonly PrivilegeNeed[], login: string): Result<never, Failure> {
  const privileges = [...new Set(missing.map(({privilege}) => privilege))].toSorted()
  const lacks = privileges.map((privilege) => {
    const needs = missing.filter((need) => need.privilege === privilege)
    return `${privilege} on ${shortList(needs.map(({path}) => path))} (needed for ${purposesOf(needs)})`
  })
  const grantee = {kind: login.includes('!') ? 'token' : 'user', id: login} as const
  const [first, ...others] = grantCommands([{path: '/', privileges}], 'AutopilotExtra', grantee)
  return fail('permission', `${login} lacks ${lacks.join('; ')}`, {
    hint: prose`Run as an administrator: ${inSequence(first!, ...others)}. If your user or token already has an ACL entry on one of these paths, add the role to that entry instead`,
    details: {missing: missing.map(({path, privilege, purpose}) => ({path, privilege, purpose}))},
  })
}

/** Summarizes why access is needed, e.g. `updates of dns; restore tests of dns, proxy`. */
function purposesOf(needs: readonly Need[]): string {
  const purposes = [...new Set(needs.map(({purpose}) => purpose))].map((purpose) => {
    const services = compact(needs.filter((need) => need.purpose === purpose).map(({service}) => service))
    return services.length === 0 ? purpose : `${purpose} of ${shortList(services)}`
  })
  return purposes.join('; ')
}
