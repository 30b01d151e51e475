import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {asSavedValues, settingNames} from '../../../domain/backup/root-settings.js'
import {leftOutVolumes, staysStopped} from '../../../domain/backup/volume-fates.js'
import {volumeLabel} from '../../../domain/backup/volume-text.js'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import {commandTopic, guestLabel, type Guest} from '../../../domain/guest.js'
import {uidOf} from '../../../domain/guest/identity.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {withoutHarmlessLines} from '../../../domain/raw-lxc-keys.js'
import {isOperation} from '../../../domain/shell/node-commands.js'
import {hasFilledPool} from '../../../domain/storage/pool-watch.js'
import {homelab, prose, sentences, type Prose} from '../../../domain/text/advice.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {Pve} from '../../../repositories/pve.js'
import {identifyCluster} from '../../../services/backup-test/identify.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import {checkNodeNotLost, otherGuestWarning} from '../../../services/backup/in-place.js'
import {checkNotOwnConnection} from '../../../services/backup/own-connection.js'
import {isLackingVolumes} from '../../../services/backup/restore-failures.js'
import {settingsNeedingRoot} from '../../../services/backup/restore-route.js'
import {needsOvercommit, RESTORE_ANYWAY} from '../../../services/backup/restore-space.js'
import {
  restoredText,
  restoreQuestion,
  restoreSteps,
  rootSteps,
  stopStep,
} from '../../../services/backup/restore-text.js'
import {checkCanRestart} from '../../../services/guest/quorum.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import type {NodeShell} from '../../../services/node/node-shell.js'
import {shortBackupId} from '../../backup/catalog/selection.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {
  RestoreContext,
  RestoreResult,
  RestoreFailure,
  RestorePlan,
  Restorer,
  RestoreRequest,
} from '../../core/drivers/restorer.js'
import {outcomeOf} from '../../core/settings/run.js'
import {deployAllows, type ServiceSettings} from '../../core/settings/settings.js'
import {checkEnabled, isDeployed, RESTORE_POOL} from './deployed.js'
import {checkVmidFree, recoverGuest, RECOVERY_SPACE_HINT} from './recover-guest.js'
import {guestToOverwrite, planGuestRestore, restoreGuest, withOwnFlags} from './restore-guest.js'
import {guestTester} from './sandbox.js'
import {archiveNameOf, checkUploadEnabled, stage, unstage, uploadStorage} from './staging.js'
import {taskOptions} from './tasks.js'
import {nodeShell} from './volume-files.js'

const RESTORE_TASK = /:(?:qm|vz)restore:/

/** Restores a VM or container from a Proxmox storage, or from a copy at any other destination. */
export function guestRestorer(service: ServiceSettings, autopilot: Autopilot): Restorer {
  // When a restore needs root, the default error suggests setting up SSH. That would not help if
  // `deploy.restore_as_root` is off, so point to that setting instead.
  const explain = async (failed: RestoreFailure, request: RestoreRequest): Promise<RestoreFailure> => {
    if (needsOvercommit(failed)) return {...failed, hint: overcommitHint(service, request)}

    // A deployed autopilot does not see the tests that ran on the user's machine.
    if (failed.details?.reason === 'no-independent-safety-copy' && (await isDeployed(autopilot))) {
      const test = prose`If this is the newest backup, test it first: ${homelab`autopilot backup test ${service.name} --full`}`
      return {
        ...failed,
        hint: prose`${test}. Or restore a copy with --as NAME. To accept the risk, add --no-safety-copy`,
      }
    }

    const enabled = failed.details?.reason === 'root-only' ? await checkRootEnabled(autopilot, service) : ok()
    if (enabled.isOk()) return withOwnFlags(failed)

    const settings = settingNames((failed.details?.settings ?? []) as string[])
    const whyRootIsDenied = enabled.error.message
    const message = `only root can restore ${settings}, and ${whyRootIsDenied}`
    return {...failed, ...enabled.error, message, details: {...failed.details, ...enabled.error.details}}
  }

  return {
    capabilities: {toFolder: false, asNewGuest: true, hasFiles: service.type === 'lxc'},
    planRestore: (request) => plan(autopilot, service, request).mapErr((failed) => explain(failed, request)),
    restore: (request, context) =>
      restore(autopilot, service, request, context).mapErr((failed) => explain(failed, request)),
    tester: guestTester(service, autopilot),
  }
}

/** Has the whole command, because the dashboard and `resume` lack the flag. */
function overcommitHint({name}: ServiceSettings, request: RestoreRequest): Prose {
  const {as, backup, inPlace, recovery, skipsSafetyCopy} = request
  if (recovery !== undefined) return RECOVERY_SPACE_HINT

  const flags = as === undefined ? [] : ['--as', as]
  if (inPlace) flags.push('--in-place')
  if (skipsSafetyCopy === true) flags.push('--no-safety-copy')
  return sentences(
    prose`Free up space, or restore the archive directly to another storage: ${homelab`proxmox backup restore --help`}`,
    prose`${RESTORE_ANYWAY}: ${homelab`autopilot restore ${name} --backup ${shortBackupId(backup.id)} ${flags} --overcommit`}`,
  )
}

function plan(
  autopilot: Autopilot,
  service: ServiceSettings,
  request: RestoreRequest,
): ResultAsync<RestorePlan, Failure> {
  const {as, backup, inPlace, recovery} = request
  const choice = {inPlace, ...defined({as})}
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    if (recovery !== undefined) {
      yield* checkVmidFree(pve, recovery.vmid)
      return ok({preview: recovery, text: `restore VMID ${recovery.vmid} on ${recovery.node}`, warnings: []})
    }

    const pool = yield* poolFor(autopilot, service, request)
    const volume = (yield* request.open()).native?.ref
    if (volume !== undefined) {
      const {prepared, preview, warnings} = yield* planGuestRestore(pve, service, volume, {
        ...choice,
        overcommit: request.overcommit,
        pool,
        safetyCopy: request.skipsSafetyCopy !== true,
        testRecord: autopilot.testRecord,
        // A half-restored guest gets no safety copy.
        isCheckedLater: request.isResumed,
        ssh: restoreShell(autopilot, service, request),
      })
      return ok({
        preview,
        text: restoreSteps(prepared, request.timeText),
        isPartial: staysStopped(prepared.volumes),
        warnings,
        ...defined({confirmation: restoreQuestion(prepared)}),
      })
    }

    yield* await checkUploadEnabled(autopilot, service)
    // This restore plan is only approximate. The exact steps depend on the guest configuration inside the backup
    // archive. That configuration can be read only after the archive is uploaded to a Proxmox storage.
    const {vmid} = yield* archiveNameOf(service, backup)
    const overwritten = inPlace ? yield* guestToOverwrite(pve, service, vmid) : undefined
    if (overwritten !== undefined) {
      const resources = yield* pve.repository(Inventory).resources()
      yield* checkNodeNotLost(overwritten, resources)
    }

    const isRunning = overwritten !== undefined && overwritten.status !== 'stopped'
    if (isRunning) {
      yield* await checkNotOwnConnection(pve, overwritten)
      yield* await checkCanRestart(pve, overwritten)
    }

    // An interrupted restore may have uploaded its archive already.
    if (!request.isResumed) yield* uploadStorage(autopilot, backup)

    const recorded = withoutHarmlessLines(backup.components?.flatMap(({rootSettings = []}) => rootSettings) ?? [])
    const needs = yield* settingsNeedingRoot(pve, recorded)
    const text = [
      overwritten === undefined
        ? `would upload ${backup.volume} to the cluster, and restore it`
        : `would upload ${backup.volume} to the cluster, and restore it over ${guestLabel(overwritten)}`,
      ...(isRunning ? [stopStep(overwritten)] : []),
      ...(needs.length > 0 ? rootSteps(overwritten?.node ?? 'its node', recorded) : []),
    ].join('\n')
    const warnings = overwritten === undefined ? [] : await overwriteWarnings(pve, overwritten, request)
    const confirmation = overwritten && restoreQuestion({target: overwritten})
    return ok({preview: choice, text, warnings, ...defined({confirmation})})
  })
}

/** The risks of overwriting a guest with a backup whose configuration cannot be read yet. */
async function overwriteWarnings(pve: Pve, guest: Guest, request: RestoreRequest): Promise<string[]> {
  const config = await pve.repository(GuestRepository).config(guest).unwrapOr({})
  const warnings: string[] = []

  const saved = request.backup.components?.find(({uid}) => uid !== undefined)?.uid
  const current = uidOf(config)
  if (saved !== undefined && current !== undefined && current !== saved) warnings.push(otherGuestWarning(guest, true))

  const conflict = request.skipsSafetyCopy === true ? 'it is erased' : 'the restore is refused'
  const fate =
    guest.type === 'lxc'
      ? `, so ${conflict}`
      : `, and is attached again. If the backup has data for its slot, ${conflict}`
  for (const disk of leftOutVolumes(guest.type, asSavedValues(config))) {
    warnings.push(`${volumeLabel(disk)} is left out of backups${fate}`)
  }

  return warnings
}

/**
 * Returns the resource pool to restore a guest into. Returns undefined unless the autopilot runs in its own container
 * on the cluster. Fails with `permission` if the config file does not allow the restore.
 */
function poolFor(
  autopilot: Autopilot,
  service: ServiceSettings,
  {inPlace}: RestoreRequest,
): ResultAsync<string | undefined, Failure> {
  const {settings} = autopilot
  return safeTry(async function* () {
    if (!(await isDeployed(autopilot))) return ok(undefined)
    if (!inPlace || !deployAllows(settings, 'restore_in_place', service)) {
      // A deleted guest is restored as a new guest, so nothing is overwritten.
      const overwritten = inPlace
        ? yield* guestToOverwrite(yield* await autopilot.cluster(), service, undefined)
        : undefined
      yield* await (overwritten === undefined
        ? checkEnabled(autopilot, 'restore_as_new', service, 'create a guest from a backup of')
        : checkEnabled(autopilot, 'restore_in_place', service, 'overwrite'))
    }

    return ok(deployAllows(settings, 'restore_as_new', service) ? RESTORE_POOL : undefined)
  })
}

/**
 * Returns a function that runs restore commands as root on a node. That function fails without contacting the node
 * unless the `deploy.restore_as_root` setting allows root access, or the command only adds harmless options.
 */
function restoreShell(autopilot: Autopilot, service: ServiceSettings, {inPlace}: RestoreRequest): NodeShell {
  const shell: NodeShell = async (node, command) => {
    const enabled = isOperation('addInitOptions', command) ? ok() : await checkRootEnabled(autopilot, service)
    return enabled.isOk() ? nodeShell(autopilot)(node, command) : err(enabled.error)
  }

  // Without root, the deployed key may add those options only to the guests that it may overwrite.
  const mayAddOptions = inPlace && deployAllows(autopilot.settings, 'restore_in_place', service)
  return Object.assign(shell, {forInitOptions: mayAddOptions ? nodeShell(autopilot) : undefined})
}

function checkRootEnabled(autopilot: Autopilot, service: ServiceSettings): ReturnType<typeof checkEnabled> {
  return checkEnabled(autopilot, 'restore_as_root', service, 'use root for')
}

function restore(
  autopilot: Autopilot,
  service: ServiceSettings,
  request: RestoreRequest,
  context: RestoreContext,
): ResultAsync<RestoreResult, Failure> {
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const {recovery} = request
    const {progress} = context
    if (progress.restored !== undefined) {
      if (progress.staged !== undefined) {
        const removed = await unstage(autopilot, progress.staged)
        // The interrupted attempt may have deleted it already.
        if (removed.isErr() && removed.error.kind !== 'not-found') {
          warnOnFailure(removed, `delete the uploaded archive ${progress.staged}`, autopilot.installation)
        }
      }

      return ok(progress.restored)
    }

    if (recovery !== undefined && progress.before === undefined) yield* checkVmidFree(pve, recovery.vmid)

    const pool = yield* poolFor(autopilot, service, request)
    const {isStaged, volume} = yield* volumeFor(autopilot, service, request, context)
    const options = taskOptions(autopilot, (task) => {
      if (RESTORE_TASK.test(task)) context.onTask(task)
    })
    await identifyCluster(pve, autopilot.testRecord)
    let {before} = progress
    const onProgress: RestoreContext['onProgress'] = (recorded) => {
      before = recorded.before ?? before
      context.onProgress(recorded)
    }

    const attempt = {
      pve,
      service,
      volume,
      request,
      context: {...context, onProgress},
      options,
      pool,
      // An uploaded archive is temporary, and says nothing about the backups on the cluster's storages.
      testRecord: isStaged ? undefined : autopilot.testRecord,
      ssh: restoreShell(autopilot, service, request),
    }
    const restoring = recovery === undefined ? restoreGuest(attempt) : recoverGuest(attempt, recovery)
    const restored = await restoring
      .map((guest) => ({...guest, summary: summaryOf(guest, request)}))
      // Only the user can attach the volumes, so there is nothing to resume.
      .mapErr((failed): RestoreFailure => (isLackingVolumes(failed) ? {...failed, isPartial: false} : failed))
    // The task may have ended with OK, so the next attempt must not take it for a finished restore.
    if (restored.isErr() && hasFilledPool(restored.error) && before !== undefined) {
      onProgress({before: {...before, tasks: before.tasks.concat(restored.error.upid ?? []), isPartial: true}})
    }

    if (isStaged && restored.isOk()) context.onProgress({restored: restored.value})
    // Keep the uploaded archive if the restore can still be resumed.
    if (isStaged && (restored.isOk() || !isResumable(restored.error))) {
      const removed = await unstage(autopilot, volume)
      if (removed.isErr()) {
        options.onWarning?.(`the temporary archive ${volume} is no longer needed, but could not be deleted`)
      }
    }

    const guest = yield* restored
    // Warnings normally appear in the restore's preview. If the archive had to be uploaded to Proxmox first, they were
    // not known then, so print them now.
    if (isStaged) for (const warning of guest.warnings ?? []) options.onWarning?.(warning)
    return ok(guest)
  })
}

function isResumable({isPartial, kind}: RestoreFailure): boolean {
  return isPartial === true || outcomeOf(kind) === 'unknown'
}

/**
 * Returns the Proxmox volume to restore from. A backup at another destination is first uploaded to the cluster, unless
 * an earlier attempt already did that.
 */
function volumeFor(
  autopilot: Autopilot,
  service: ServiceSettings,
  {backup, inPlace, isResumed, open, recovery}: RestoreRequest,
  {onProgress, progress}: RestoreContext,
): ResultAsync<{readonly volume: string; readonly isStaged: boolean}, Failure> {
  return safeTry(async function* () {
    // A resumed restore of a backup that is on a Proxmox storage continues with that volume.
    if (isResumed && parseBackupVolume(backup.id) !== undefined) return ok({volume: backup.id, isStaged: false})
    if (progress.staged !== undefined) {
      const pve = yield* await autopilot.cluster()
      const found = await pve.service(BackupInventoryService).find(progress.staged)
      if (found.isOk()) return ok({volume: progress.staged, isStaged: true})
      // If the storage does not respond, the archive that an earlier attempt uploaded may still be on it. Fail instead
      // of uploading again, because the earlier archive would then never be cleaned up.
      if (recovery !== undefined && found.error.kind !== 'not-found') {
        return err<never, RestoreFailure>({...found.error, isPartial: true})
      }
    }

    const payload = yield* open()
    const {ref, verify} = payload.native ?? {}
    const options = taskOptions(autopilot)
    // Verify the archive before restoring it. Anyone with write access to a shared storage could have swapped it for
    // another file of the same size.
    if ((inPlace || recovery !== undefined) && verify !== undefined) {
      options.onStep?.({text: `verify ${shortBackupId(backup.id)}`})
      for (const warning of yield* verify()) options.onWarning?.(warning)
    }

    if (ref !== undefined) return ok({volume: ref, isStaged: false})

    options.onStep?.({text: `transfer ${shortBackupId(backup.id)} to the cluster`})
    const staged = yield* stage(autopilot, service, backup, payload, {
      node: recovery?.node,
      onChosen: (volume) => onProgress({staged: volume}),
    })
    return ok({volume: staged, isStaged: true})
  })
}

function summaryOf(guest: Parameters<typeof restoredText>[0], {inPlace, recovery}: RestoreRequest): Prose {
  const isIdleCopy = !inPlace && recovery === undefined && guest.status === 'stopped'
  const start = homelab`proxmox ${commandTopic(guest.type)} start ${guest.vmid}`
  return isIdleCopy ? prose`${restoredText(guest)}\nto start it: ${start}` : restoredText(guest)
}
