import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, joinProse, prose, runOn} from '../../../domain/text/advice.js'
import {didYouMean} from '../../../domain/text/suggest.js'
import {findBypassed} from '../../backup/bypassed.js'
import {backupWarnings, isNewer, withoutSummary} from '../../backup/catalog/selection.js'
import {OTHER_FILE} from '../../backup/scan.js'
import type {Autopilot} from '../../core/autopilot.js'
import {leftOutText} from '../../core/settings/component.js'
import {inDependencyOrder} from '../../core/settings/drill.js'
import type {AutopilotSettings, ServiceSettings} from '../../core/settings/settings.js'
import {forConfigFile} from '../../core/settings/suggested-commands.js'
import {isInCluster, PRIMARY} from '../../core/settings/target.js'
import type {Backup} from '../../core/state/catalog-records.js'
import type {Bundle, BundledGuest} from '../bundle/bundle.js'
import {chooseAmong, optionsOf, type Choice, type Question} from '../choice.js'
import {evidenceFor} from '../evidence.js'
import {criticalNotices} from '../problems.js'
import {findBackups, hasSigningKey, otherBackupNotes, unattendedChoice} from './backups.js'
import type {ClusterPlan, Note} from './cluster/types.js'
import {selectFolders} from './deployed.js'
import {planWithGuests, guestsWithoutBackups} from './guests.js'
import type {Moves} from './moves.js'
import {blocked, planFileServices} from './plan-files.js'
import {earlierRestore, lostEarlier} from './records.js'
import {missingSecrets, missingStorages} from './storages.js'
import type {PlannedService, RecoveryPlan, RecoveryRequest} from './types.js'
import {isPartial} from './unsaved.js'
import {checkUploadSpace} from './upload-space.js'

interface Planning {
  readonly autopilot: Autopilot
  readonly bundle: Bundle
  readonly request: RecoveryRequest
  /** The new paths that the settings of `autopilot` already have. Absent if this recovery cannot move folders. */
  readonly moves?: Moves | undefined
  /**
   * True to plan only a rehearsal, which pretends that all guests and files are lost. A rehearsal that uses backup
   * copies also pretends that the primary destination is lost.
   */
  readonly isRehearsal?: boolean
  /** Asks which backup of a service to restore. Absent if the user cannot be asked. */
  readonly ask?: ((service: string, question: Question) => Promise<Choice>) | undefined
}

interface RecoveryChoice extends Choice {
  /** The newest readable backup. */
  readonly latest?: Backup
  /** The newest backup, if the recovery went back without asking. Files that survived must match it too. */
  readonly bypassed?: Backup
}

/** A service to recover, with the backup that was chosen for it or the reason why there is none. */
interface Candidate {
  readonly service: ServiceSettings
  readonly found: Result<Backup, Failure>
}

/**
 * Plans a recovery. It lists the destinations and queries the hosts and the cluster, but changes nothing. Of the
 * backups, it reads only the file lists to compare with surviving files. Fails with `not-found` if `--only` names an
 * unknown service. Also returns the failures of `planWithGuests`.
 */
export function planRecovery(planning: Planning): ResultAsync<RecoveryPlan, Failure> {
  const {autopilot, bundle, request} = planning
  return safeTry(async function* () {
    const requested = yield* selectServices(autopilot.settings, bundle, request.only)
    const selected = 'deployed' in request.source ? yield* selectFolders(autopilot, requested, request.only) : requested
    const hasGuests = selected.some((service) => isInCluster(service))
    const isWhole = request.only.length === 0
    const hasExport = bundle.exportFiles.size > 0
    const {unsearched = [], warnings = []} = bundle
    const mayLackGuests = isWhole && !hasExport && unsearched.length > 0
    const hasCluster = hasGuests || mayLackGuests || (isWhole && hasExport)
    const pve = hasCluster ? yield* await autopilot.cluster() : undefined
    const added = pve === undefined ? [] : yield* missingStorages(pve, bundle)

    const manual = generalNotes(planning)
    const candidates: Candidate[] = []
    const choices = new Map<string, RecoveryChoice>()
    for (const service of selected) {
      const choice = await chooseFor(planning, service, manual)
      if (choice.isOk()) choices.set(service.name, choice.value)

      candidates.push({service, found: choice.map(({backup}) => backup)})
    }

    const isAvailable = ({found, service}: Candidate): boolean =>
      found.isOk() ||
      (isInCluster(service) && added.length > 0 && guestOf(bundle, service.name)?.discovery === undefined)
    const available = candidates
      .filter((candidate) => isAvailable(candidate))
      .map(({found, service}) => ({name: service.name, backup: found.unwrapOr(undefined)}))
    const placed = pve && (yield* planWithGuests(autopilot, bundle, available, request))
    const cluster = placed && (await checkUploadSpace(planning, placed, available))

    const chosen = selected
      .filter((service) => !isInCluster(service) && choices.has(service.name))
      .map((service) => ({
        ...choices.get(service.name)!,
        service,
        hasDependencies: dependsOn(autopilot.settings, service.name).length > 0,
      }))
    const filePlans = await planFileServices({...planning, cluster}, chosen)
    const services: PlannedService[] = []
    for (const candidate of candidates) {
      const {found, service} = candidate
      const restoreRun = planning.isRehearsal === true ? undefined : earlierRestore(autopilot.state, service.name)
      if (found.isErr() && !isAvailable(candidate)) {
        services.push(blocked(service, found.error))
      } else if (isInCluster(service)) {
        services.push(planGuest(planning, candidate, cluster, restoreRun))
      } else if (found.isOk()) {
        services.push(filePlans.get(service.name)!)
      }
    }

    const withProblem = (planned: PlannedService): PlannedService =>
      planned.action === 'restore' ? {...planned, ...defined({problem: choices.get(planned.name)?.problem})} : planned
    const withBypassed = (planned: PlannedService): PlannedService => {
      const latest = choices.get(planned.name)?.latest
      const used = planned.action === 'restore' || planned.split ? planned.backup : undefined
      return {...planned, ...defined({bypassed: latest && used && findBypassed(latest, used)})}
    }

    const isAdded = ({subject}: Note): boolean => added.some(({storage}) => subject === `storage ${storage}`)
    return ok({
      request,
      bundle: {time: new Date(bundle.time).toISOString(), destination: bundle.destination},
      hasCluster,
      services: inStartOrder(services.map(withProblem).map(withBypassed), autopilot.settings),
      deleted: isWhole ? deletedGuests(bundle, selected) : [],
      unsearched: mayLackGuests ? unsearched : [],
      mapping: cluster?.mapping ?? [],
      ...defined({moves: planning.moves}),
      problems: cluster?.problems ?? [],
      warnings: [
        ...[...choices].flatMap(([subject, choice]) =>
          choice.warnings.filter((message) => message !== choice.problem).map((message) => ({subject, message})),
        ),
        ...missingSecrets(added),
        ...unknownWaivers(bundle, services),
        ...(mayLackGuests ? [] : unsearched),
        ...warnings,
        ...(cluster?.warnings ?? []),
      ],
      manual: [...manual, ...(cluster?.manual ?? []).filter((note) => !isAdded(note))],
    })
  })
}

/**
 * Fails with `refused` if a plan has a problem, or would bring no service back.
 * @param configFile the temporary config file of the recovery
 */
export function checkPlan(
  {problems, request, services, unsearched = []}: RecoveryPlan,
  configFile: string,
): Result<void, Failure> {
  const isFutile = services.every(({action}) => action === 'blocked')
  const causes = isFutile ? [...compact(services.map(({reason}) => reason)), ...unsearched] : []
  const [first] = [...problems, ...causes]
  if (first === undefined) return ok()

  const {
    hint = 'Fix the problems listed in the plan, or change the plan with --map or --only',
    message,
    subject,
  } = first
  const title = problems.length > 0 ? 'cannot start the recovery' : 'nothing can be restored'
  return fail('refused', `${title}: ${subject}: ${String(message)}`, {
    // No config file has been installed, so a suggested restore needs the temporary one.
    hint: 'deployed' in request.source ? hint : forConfigFile(hint, configFile),
    details: {problems: [...problems, ...causes]},
  })
}

/** True if a recovery may restore guests. A name in `--only` that the config lacks may be a guest on a storage. */
export function involvesGuests(settings: AutopilotSettings, {only}: RecoveryRequest): boolean {
  if (!settings.monitoring.cluster) return false

  const others = new Set(settings.services.filter((service) => !isInCluster(service)).map(({name}) => name))
  return only.length === 0 || inDependencyOrder(only, dependencies(settings)).some((name) => !others.has(name))
}

function guestOf({guests}: Bundle, name: string): BundledGuest | undefined {
  return guests.find(({service}) => service === name)
}

function unknownWaivers({auditIgnore}: Bundle, services: readonly PlannedService[]): Note[] {
  const losesData = services.some((planned) => planned.kind === 'guest' && isPartial(planned))
  if (auditIgnore !== undefined || !losesData) return []

  const message =
    'no recovery bundle (config backup) lists the waivers, so data that you left out on purpose may be reported as lost'
  return [{subject: 'autopilot', message}]
}

function deletedGuests({guests}: Bundle, selected: readonly ServiceSettings[]): Note[] {
  return guests
    .filter(({discovery, service}) => discovery?.deleted === 'yes' && !selected.some(({name}) => name === service))
    .map(({backup, service, vmid}) => ({
      subject: service,
      message: `VMID ${vmid}, ${backup === undefined ? 'no usable backup' : `last backup ${backup.id}`}`,
      hint: `To restore it, run this command again with --only ${service}`,
    }))
}

/**
 * Selects the services to recover. The container that the old autopilot ran in is skipped, because with two autopilots
 * every job would run twice.
 */
function selectServices(
  settings: AutopilotSettings,
  bundle: Bundle,
  only: readonly string[],
): Result<ServiceSettings[], Failure> {
  const deployed = bundle.guests.find(({vmid}) => vmid === bundle.deployment?.vmid)?.service
  const stored = settings.services.filter(
    ({backup, name}) => (backup || guestOf(bundle, name) !== undefined) && name !== deployed,
  )
  const names = stored.map(({name}) => name)
  const unknown = only.find((name) => !names.includes(name))
  if (unknown !== undefined) {
    const hint = didYouMean(unknown, names) || `Services: ${names.join(', ') || 'none'}`
    return fail('not-found', `--only: "${unknown}" is not a service with backups`, {hint})
  }

  const existing = names.filter((name) => guestOf(bundle, name)?.discovery?.deleted !== 'yes')
  const wanted = inDependencyOrder(only.length === 0 ? existing : only, dependencies(settings))
  return ok(stored.filter(({name}) => wanted.includes(name)))
}

/**
 * Chooses the backup from which to recover a service. If that backup lacks any data, adds a note to the list of manual
 * steps.
 */
async function chooseFor(
  {ask, autopilot, bundle, isRehearsal}: Planning,
  service: ServiceSettings,
  manual: Note[],
): Promise<Result<RecoveryChoice, Failure>> {
  const subject = service.name
  const guest = guestOf(bundle, subject)
  if (guest?.discovery?.problem !== undefined) {
    const hint = prose`To list its backups: ${homelab`proxmox backup list ${guest.vmid}`}`
    return fail('check-failed', guest.discovery.problem, {hint})
  }

  // The decision to start a discovered guest rests on the configuration in this backup, so no other is planned.
  if (guest?.discovery !== undefined && guest.backup !== undefined) {
    const evidence = evidenceFor(autopilot, service, [], guest.backup)
    return ok(unattendedChoice(await chooseAmong([], guest.backup, evidence)))
  }

  const skipsPrimary = isRehearsal === true && bundle.destination !== PRIMARY
  const found = await findBackups(autopilot, service, {
    skipsPrimary,
    skipsPaused: isRehearsal === true,
    guest,
    notes: manual,
  })
  if (found.isErr() && skipsPrimary && found.error.kind === 'not-found') {
    const hint = prose`The drill assumes that only the copies survive. Check that a copy destination takes this service, and run: ${homelab`autopilot backup copy`}`
    return err({...found.error, hint})
  }

  if (found.isErr()) {
    const commands = isInCluster(service) ? compact(bundle.storages.map(({command}) => command)) : []
    const hint = prose`If the backups are on a storage that this cluster lacks, add that storage first: ${joinProse(commands, '; ')}`
    return err(commands.length === 0 || found.error.kind !== 'not-found' ? found.error : {...found.error, hint})
  }

  const verdict = found.value
  const choice = ask !== undefined && 'offers' in verdict ? await ask(subject, verdict) : unattendedChoice(verdict)
  const {backup} = choice
  manual.push(...otherBackupNotes(service, verdict, backup))

  // Do not warn that the backup was made with a different config file. That is always the case in a recovery, which
  // uses a temporary copy of the file. Without a signing key, the user has already agreed to trust the destination.
  const {from: _from, isUnauthenticated: _isUnauthenticated, ...trusted} = backup
  const doubts = backupWarnings(
    hasSigningKey(autopilot) ? backup : trusted,
    autopilot.timing.now(),
    backup.place,
  ).filter((doubt) => !doubt.endsWith(OTHER_FILE))
  for (const {isIntended, leftOut, name, problem} of backup.components ?? []) {
    if (problem !== undefined) doubts.push(`${name}: ${problem}`)
    else if (leftOut !== undefined && isIntended !== true) doubts.push(String(leftOutText({name, leftOut})))
  }

  for (const message of doubts) {
    if (!choice.warnings.some((warning) => warning.endsWith(message))) manual.push({subject, message, kind: 'warning'})
  }

  const latest = optionsOf(verdict).at(-1)!.backup
  const isBypassed = ask === undefined && isNewer(latest, backup) && criticalNotices(latest).length === 0
  return ok({...choice, backup: withoutSummary(backup), latest, ...(isBypassed && {bypassed: withoutSummary(latest)})})
}

function planGuest(
  {autopilot, bundle, isRehearsal}: Planning,
  {found, service}: Candidate,
  cluster: ClusterPlan | undefined,
  restoreRun: string | undefined,
): PlannedService {
  const {name} = service
  const saved = guestOf(bundle, name)
  const placed = cluster?.guests.find(({vmid}) => vmid === saved?.vmid)
  if (saved === undefined || placed === undefined) {
    const hint = prose`To restore it: ${homelab`autopilot restore ${name}`}`
    return blocked(service, {
      message: 'this guest is neither on a storage of this cluster nor in the recovery bundle (config backup)',
      hint,
    })
  }

  const guest = {...placed, wasRunning: saved.wasRunning}
  const planned = {
    name,
    kind: 'guest',
    action: 'restore',
    guest,
    ...defined({backup: found.unwrapOr(undefined), discovery: saved.discovery}),
  } as const
  // Resume an interrupted restore even if its VMID seems to belong to an unknown guest. A half-restored guest has no
  // configuration by which to recognize it.
  const isInterrupted = restoreRun !== undefined && autopilot.state.step(restoreRun, name)?.outcome !== 'ok'
  if (restoreRun !== undefined && (isInterrupted || placed.state === 'exists')) {
    // The user may have attached some parts since.
    const earlier = lostEarlier(autopilot.state, name, restoreRun)
    return {...planned, restoreRun, lost: placed.lost?.filter((part) => earlier.some((old) => old.name === part.name))}
  }

  if (placed.state === 'exists' && isRehearsal !== true) return {...planned, action: 'keep'}
  if (placed.reason !== undefined) return blocked(service, placed.reason)
  return isRehearsal === true ? planned : {...planned, lost: placed.lost}
}

export function dependsOn(settings: AutopilotSettings, service: string): readonly string[] {
  return dependencies(settings).find(({name}) => name === service)?.dependsOn ?? []
}

function dependencies({monitoring}: AutopilotSettings): {name: string; dependsOn: string[]}[] {
  return monitoring.services.map(({dependsOn: checked, name, uncheckedDependencies = []}) => ({
    name,
    dependsOn: [...checked, ...uncheckedDependencies],
  }))
}

/**
 * Sorts services for the recovery by these rules, in order:
 * 1. A service comes after its dependencies.
 * 2. Services that may need a restored guest to be running come last.
 */
function inStartOrder(services: readonly PlannedService[], settings: AutopilotSettings): PlannedService[] {
  const needs = dependencies(settings)
  const late = new Set(services.filter(({isLate}) => isLate).map(({name}) => name))
  const waits = (name: string): number => Number(inDependencyOrder([name], needs).some((needed) => late.has(needed)))
  const names = services.toSorted((a, b) => waits(a.name) - waits(b.name)).map(({name}) => name)
  return inDependencyOrder(names, needs).flatMap((name) => services.filter((service) => service.name === name))
}

function generalNotes({autopilot, bundle, moves, request}: Planning): Note[] {
  const {settings} = autopilot
  const unsaved =
    request.only.length > 0 ? [] : settings.services.filter((service) => !service.backup && !isInCluster(service))
  const notes: Note[] = [
    ...bundle.lacks.map((missingItem) => ({
      subject: 'autopilot',
      message: `the recovery bundle (config backup) lacks ${missingItem}`,
    })),
    ...(request.only.length > 0 ? [] : guestsWithoutBackups(bundle)),
    ...unsaved.map(({name}): Note => ({
      subject: name,
      message: 'the service was never backed up, because the config file sets "backup: false"',
      kind: 'warning',
    })),
  ]
  if (bundle.nodeFolder !== undefined) {
    notes.push({
      subject: 'nodes',
      message: `the saved system files of the nodes are in ${bundle.nodeFolder}, and were not applied`,
      hint: prose`Compare each file before you copy it, for example: ${runOn('this-computer')`ssh root@NEW_NODE cat /etc/fstab | diff - ${bundle.nodeFolder}/OLD_NODE/etc/fstab`}`,
    })
  }

  const hasNewRoot = Object.values(moves ?? {}).includes(autopilot.settings.backup.root ?? '')
  if (bundle.destination !== PRIMARY && !hasNewRoot) {
    notes.push({
      subject: 'autopilot',
      message: `the recovery uses the backup copies in ${bundle.destination} instead of the primary destination, which may be lost`,
      hint: prose`Reconnect or replace the primary backup destination. Then store new backups there: ${homelab`autopilot backup run`}`,
    })
  } else if (moves !== undefined && (Object.keys(moves).length > 0 || !hasSigningKey(autopilot))) {
    notes.push({
      subject: 'autopilot',
      message: 'this machine has not made a backup yet',
      hint: prose`Run: ${homelab`autopilot backup run`}`,
    })
  }

  return notes
}
