import {ok} from 'neverthrow'
import {failedText} from '../../cli/output/results.js'
import {prose, type Prose} from '../../domain/text/advice.js'
import {fanOut, type TargetResult} from '../../services/operation/fan-out.js'
import {previewBackup, type BackupPreview} from '../backup/backup-preview.js'
import {checkCopyable} from '../backup/copy.js'
import {allCopyTargets} from '../backup/due-copies.js'
import {downloadLines} from '../backup/forecast.js'
import {jobConflicts} from '../backup/job-settings.js'
import {listBackups} from '../backup/lookup.js'
import {ScanBatch} from '../backup/scan.js'
import {databaseLines} from '../cli/output/databases.js'
import {reportSpace, reportUncovered, reportUnprotected} from '../cli/output/findings.js'
import type {Autopilot} from '../core/autopilot.js'
import {ADD_STORAGE, lacksStorage, primaryTargets, UNSCHEDULED} from '../core/settings/target.js'
import {workFolderProblem} from '../core/work-folder.js'
import {shortageText} from '../destinations/estimate/capacity.js'
import {StorageEstimates} from '../destinations/estimate/storage.js'
import {findLimitations} from '../platforms/limitations.js'
import {Survival} from '../restore/survival/survival.js'
import {readOnlyFolders} from './add/destination-check.js'
import {clusterDifferences, storageSettingWarnings} from './declared-storages.js'
import {accessLines, testAccess} from './deploy/try-access.js'

/** The result of a service or of one of its copies. The other checks have no fields. */
type Checked = Partial<BackupPreview> & {readonly copies?: number}

/**
 * Tests the sources, destinations, secrets and logins in a config file, and prints warnings as it goes. Changes
 * nothing. Returns the `lines` for people, and `details` with further fields for the JSON output.
 */
export async function validateOnline(command: {warning(text: Prose): Promise<void>}, autopilot: Autopilot) {
  const {settings} = autopilot
  const {channels, services} = settings
  for (const text of await clusterDifferences(autopilot)) await command.warning(text)

  const workProblem = await workFolderProblem(autopilot)
  if (workProblem !== undefined) await command.warning(workProblem)

  await reportUncovered(command, (await autopilot.drivers.uncovered?.(services)) ?? [])
  const backedUp = services.filter(({backup}) => backup)
  await reportUnprotected(command, await autopilot.part(Survival).unprotected(backedUp))
  const batch = new ScanBatch(autopilot, [...primaryTargets(settings), ...allCopyTargets(autopilot)])
  const allPreviews = await fanOut(
    backedUp,
    ({name}) => name,
    (service) => previewBackup(autopilot, service, batch),
    {parallel: 4, signal: autopilot.signal},
  )
  for (const text of await storageSettingWarnings(autopilot, batch)) await command.warning(text)

  // A config file that only follows the Proxmox jobs is valid, even if they leave out some guests.
  const followsJobs =
    settings.backup.fallbackStorage === undefined &&
    primaryTargets(settings).some((target) => autopilot.catalog.owningJob(target) !== undefined)
  const unscheduled = new Set(
    allPreviews
      .filter((preview) => followsJobs && !preview.ok && lacksStorage(preview.error))
      .map(({target}) => target),
  )
  for (const name of unscheduled) await command.warning(`${name}: ${UNSCHEDULED}`)

  const previews = allPreviews.filter(({target}) => !unscheduled.has(target))
  for (const preview of previews) {
    for (const text of (preview.ok && preview.value.warnings) || []) {
      await command.warning(prose`${preview.target}: ${text}`)
    }
  }

  const readable = backedUp.filter((_, index) => allPreviews[index]?.ok)
  const scans = await fanOut(
    readable,
    ({name}) => name,
    async (service) => (await autopilot.drivers.source(service).databases?.()) ?? ok([]),
    {parallel: 4, signal: autopilot.signal},
  )
  const databases = scans.flatMap((scan) =>
    scan.ok ? scan.value.map((plan) => ({service: scan.target, ...plan})) : [],
  )
  const secrets = await fanOut(
    channels,
    ({name}) => `channel ${name}`,
    async (channel) => (await channel.check()).map(() => ({})),
    {parallel: 4},
  )
  const copies = await fanOut(
    allCopyTargets(autopilot).filter(({service}) => !unscheduled.has(service.name)),
    ({name}) => name,
    (target) =>
      listBackups(autopilot, target, {batch})
        .andThrough(() => checkCopyable(autopilot, target, undefined, batch))
        .map((found) => ({copies: found.length})),
    {parallel: 4, signal: autopilot.signal},
  )
  const readOnly = (await readOnlyFolders(settings)).map((error) => ({
    target: 'destination',
    ok: false as const,
    error,
  }))
  const conflicts = (await jobConflicts(autopilot, backedUp, batch)).map((found) => ({...found, ok: false as const}))
  const access = await testAccess(autopilot, batch)
  for (const warning of access.warnings) await command.warning(warning)

  const denied = access.results.filter((result) => !result.ok)
  const {limitations, ...hosts} = await findLimitations(autopilot)
  for (const warning of hosts.warnings) await command.warning(warning)

  // Skip unreachable hosts, which the backup check has already reported.
  const unsupported = hosts.problems.filter(
    (problem) => !previews.some((preview) => !preview.ok && failedText(preview) === failedText(problem)),
  )
  // Estimate the space for backups last, because the checks above refresh the list of existing backups.
  const estimates = autopilot.part(StorageEstimates)
  const {destinations = [], rooms} = await estimates.all(backedUp, {signal: autopilot.signal, isQuick: true})
  for (const room of rooms) if (room.missingBytes !== undefined) await command.warning(shortageText(room))

  const fitting = await reportSpace(command, destinations)

  if (previews.some((result) => !result.ok && result.error.hint === ADD_STORAGE)) {
    await command.warning(prose`the config file names a storage that the cluster lacks. ${ADD_STORAGE}`)
  }

  const failedScans = scans.filter((scan) => !scan.ok)
  const checked: TargetResult<Checked>[] = [
    ...previews,
    ...failedScans,
    ...unsupported,
    ...copies,
    ...readOnly,
    ...conflicts,
    ...secrets,
    ...denied,
  ]
  const isValid = checked.every((result) => result.ok) && databases.every(({problem}) => problem === undefined)
  const lines = [
    ...previews.map((result) => (result.ok ? `${result.target}: to ${result.value.destination}` : failedText(result))),
    ...scans.flatMap((scan) => (scan.ok ? databaseLines(scan.target, scan.value) : failedText(scan))),
    ...unsupported.map((problem) => failedText(problem)),
    ...copies.map((result) =>
      result.ok
        ? `${result.target}: ${result.value.copies === 1 ? '1 copy' : `${result.value.copies} copies`}`
        : failedText(result),
    ),
    ...[...readOnly, ...conflicts].map((problem) => prose`${failedText(problem)}\n  ${problem.error.hint}`),
    ...secrets.map((result) => (result.ok ? `${result.target}: ready` : failedText(result))),
    ...accessLines(access),
    ...(readOnly.length === 0 ? fitting : []),
    ...downloadLines(destinations),
  ]
  const details = {
    ...(databases.length > 0 && {databases}),
    ...(limitations.length > 0 && {limitations}),
    ...(destinations.length > 0 && {destinations}),
  }
  return {checked, isValid, lines, details}
}
