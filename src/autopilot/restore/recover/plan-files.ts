import {defined} from '../../../domain/defined.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {shortBackupId} from '../../backup/catalog/selection.js'
import type {Autopilot} from '../../core/autopilot.js'
import {outermost} from '../../core/programs/paths.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isInCluster} from '../../core/settings/target.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {confined} from '../../platforms/files/confinement/confinement.js'
import {findShareAdvice} from '../../platforms/files/share-advice.js'
import {kindOf} from '../../platforms/service-kinds.js'
import type {Bundle} from '../bundle/bundle.js'
import {inPlaceRestoreCommand} from './backups.js'
import type {ClusterPlan, Note} from './cluster/types.js'
import {hostProblem} from './deployed.js'
import {hasIntactGuest, pathsWithData, runsIn, surveyHost} from './hosts.js'
import {hasFolders, judgeSurvivors} from './kept.js'
import {isMovable, isWritable, movedPath, type Moves} from './moves.js'
import {recoveredHost} from './ownership.js'
import {writtenPaths, type ServiceBackup} from './paths.js'
import {earlierRestore, isConfirmedSince, restoredWithGuest, splitOf, wasKept} from './records.js'
import {providersByService} from './shared.js'
import {needsRestore, splitPaths} from './split.js'
import type {PlannedService, RecoveryRequest, Split} from './types.js'
import {lostComponents} from './unsaved.js'

const MOVE_HINT = 'To choose another folder, add --map folder:OLD=NEW'

interface FilePlanning {
  readonly autopilot: Autopilot
  readonly bundle: Bundle
  readonly request: RecoveryRequest
  readonly moves?: Moves | undefined
  readonly isRehearsal?: boolean
  readonly cluster: ClusterPlan | undefined
}

interface ChosenBackup extends ServiceBackup {
  /** The newest backup, if the recovery went back without asking. Files that survived must match it too. */
  readonly bypassed?: Backup
  readonly hasDependencies: boolean
}

/** Plans the services that are not Proxmox guests, by name. It queries their hosts, but changes nothing. */
export async function planFileServices(
  planning: FilePlanning,
  chosen: readonly ChosenBackup[],
): Promise<Map<string, PlannedService>> {
  const {autopilot} = planning
  const byName = new Map(chosen.map((subject) => [subject.service.name, subject]))
  const withFolders = chosen.filter(({service}) => !kindOf(service).system && hasFolders(autopilot, service))
  const candidates = providersByService(withFolders)
  const plans = new Map<string, PlannedService>()
  for (const name of new Set([...candidates.keys(), ...byName.keys()])) {
    const providers = (candidates.get(name) ?? []).filter((other) => plans.get(other)?.action === 'restore')
    const earlier = new Map<string, Split>()
    for (const provider of providers) {
      const provided = plans.get(provider)!
      if (provided.split !== undefined) earlier.set(provider, provided.split)
      if (waitsForOthers(autopilot, byName.get(provider)!)) plans.set(provider, {...provided, startsLater: true})
    }

    const subject = byName.get(name)!
    const planned = await planFiles(planning, subject, earlier)
    const mayLoseData = planned.kind === 'files' && planned.action === 'restore' && planning.isRehearsal !== true
    const inView = confined(autopilot, subject.service, subject.backup)
    const lost = mayLoseData ? await lostComponents(inView, subject, planned.split) : undefined
    plans.set(name, {...planned, providers, lost})
  }

  return plans
}

/** Returns the plan of a service that cannot be restored. */
export function blocked(service: ServiceSettings, {hint, message}: Pick<Note, 'hint' | 'message'>): PlannedService {
  const {name} = service
  const kind = plannedKind(service)
  return {name, kind, action: 'blocked', reason: {subject: name, message, ...defined({hint})}}
}

function plannedKind(service: ServiceSettings): PlannedService['kind'] {
  if (isInCluster(service)) return 'guest'
  return kindOf(service).system ? 'system' : 'files'
}

function waitsForOthers({drivers}: Autopilot, {hasDependencies, service}: ChosenBackup): boolean {
  return hasDependencies && drivers.source(service).capabilities.startsService === true
}

async function planFiles(
  planning: FilePlanning,
  chosen: ChosenBackup,
  earlier: ReadonlyMap<string, Split>,
): Promise<PlannedService> {
  const {bundle, cluster, isRehearsal} = planning
  const {backup, service} = chosen
  const autopilot = confined(planning.autopilot, service, backup)
  const {state, timing} = autopilot
  const {name} = service
  if (kindOf(service).system) return {name, kind: 'system', action: 'restore', backup}

  const paths = outermost(writtenPaths(service, backup))
  const planned: PlannedService = {
    name,
    kind: 'files',
    action: 'restore',
    backup,
    host: service.host?.destination,
    folders: paths,
  }
  if (isRehearsal === true) return planned

  const canMove = planning.moves !== undefined && isMovable(service)
  const forbidden = canMove ? paths.find((folder) => !isWritable(folder)) : undefined
  if (forbidden !== undefined) {
    const hint = await unwritableHint(autopilot, chosen, forbidden)
    return blocked(service, {message: `you may not write to ${forbidden}`, hint})
  }

  const survey = await surveyHost(autopilot, service, backup, [])
  // A deployed autopilot restores no guest that could bring the host back.
  if (survey.isErr() && 'deployed' in planning.request.source) {
    return blocked(service, hostProblem(service.host, survey.error))
  }

  const timed: PlannedService =
    survey.isErr() || waitsForOthers(autopilot, chosen) ? {...planned, isLate: true} : planned
  const byPath = () => planPaths(autopilot, chosen, timed, earlier)
  const isEmpty = survey.isOk() && survey.value.conflict === undefined
  const restoreRun = earlierRestore(state, name)
  if (restoreRun !== undefined) {
    const split = splitOf(state, name, restoreRun)
    const isDone = survey.isOk() && state.step(restoreRun, name)?.outcome === 'ok'
    // If an earlier recovery restored this service but its folders are empty again, restore it again.
    if (isDone && (isEmpty || (await needsNewLook(autopilot, service, split, restoreRun)))) return byPath()
    return {...timed, restoreRun, split}
  }

  if (survey.isErr()) return timed
  if (isEmpty) return byPath()

  const {conflict, hostname} = survey.value
  const host = recoveredHost({autopilot, bundle, since: timing.now()}, service, hostname)
  if (host?.isOwn === true || restoredWithGuest(state, name) !== undefined) return timed
  if (await hasIntactGuest(autopilot, service, backup)) return {...planned, action: 'keep'}

  // Files in a restored guest have not survived: they are as old as the guest's backup.
  const lost = (cluster?.guests ?? []).filter((guest) => guest.state === 'restore').map(({vmid}) => vmid)
  const isInLostGuest = bundle.guests.some((guest) => lost.includes(guest.vmid) && runsIn(service, hostname, guest))
  const isOutdated = isInLostGuest || (host !== undefined && !wasKept(state, name))
  if (!isOutdated && hasFolders(autopilot, service)) return byPath()

  const overwrite = prose`To restore it anyway: ${inPlaceRestoreCommand(name, backup.id)}`
  const hint = canMove ? prose`${MOVE_HINT}. ${overwrite}` : overwrite
  return blocked(service, {message: `${conflict}, and a recovery never overwrites data`, hint})
}

/** The plan does not know the owners of the files, so it names the condition under which a plain restore works. */
async function unwritableHint({programs}: Autopilot, {backup, service}: ChosenBackup, folder: string): Promise<Prose> {
  const shareAdvice = await findShareAdvice([folder], undefined, programs)
  const advice = shareAdvice(folder)
  if (advice === undefined) return MOVE_HINT

  const command = homelab`autopilot restore ${service.name} --backup ${shortBackupId(backup.id)}`
  return prose`${advice}. ${MOVE_HINT}. If the missing files have one owner, put them back: ${command}`
}

/** After a restore beside survivors, the user may have repaired those, or started a service that was left stopped. */
async function needsNewLook(
  autopilot: Autopilot,
  service: ServiceSettings,
  split: Split | undefined,
  restoreRun: string,
): Promise<boolean> {
  if (split === undefined) return false
  if (split.ageConflict === undefined) return split.survivors.length > 0 || split.loss !== undefined

  const activity = await autopilot.installation.readActivity(service, autopilot)
  // Nothing tells whether the application of a plain folder runs, so its owner confirms the decision with a command.
  if (activity?.isRunning ?? isConfirmedSince(autopilot.state, service.name, restoreRun)) return true

  // To restore a surviving database too, the user moves it away.
  const survivors = split.survivors.map((path) => movedPath(path, split.moves))
  const remaining = await pathsWithData(autopilot, service, survivors).unwrapOr(survivors)
  return remaining.length < survivors.length
}

async function planPaths(
  autopilot: Autopilot,
  {backup, bypassed, service}: ChosenBackup,
  planned: PlannedService,
  earlier: ReadonlyMap<string, Split>,
): Promise<PlannedService> {
  if (!hasFolders(autopilot, service)) return planned

  const subject = {autopilot, service, backup}
  const found = await splitPaths(subject, {earlier, isPlan: true})
  if (found.isErr()) return blocked(service, found.error)

  const split = await judgeSurvivors(subject, found.value)
  if (needsRestore(split)) return {...planned, split}

  const newest = bypassed && (await judgeSurvivors({...subject, backup: bypassed}, found.value))
  const compared = bypassed && newest?.loss ? {backup: bypassed, split: newest} : {split}
  const {isLate, ...kept} = planned
  return {...kept, ...compared, action: 'keep', ...(isLate && split.containers === 'compose' && {isLate})}
}
