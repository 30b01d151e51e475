import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {isInFuture} from '../../../domain/time/clock.js'
import {backupWarnings, isNewer} from '../../backup/catalog/selection.js'
import {testHistory} from '../../backup/catalog/test-outcome.js'
import {chooseBackup, gapWarning, knownBackups, searchBackups} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {copyTargets, isActive, isInCluster, primaryTarget, type BackupTarget} from '../../core/settings/target.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {checkUploadEnabled, uploadStorage} from '../../platforms/proxmox/staging.js'

/** Every fourth restore test of a service uses a copy destination instead of the primary one. */
const COPY_INTERVAL = 4

/**
 * Chooses the backup for a service's nth restore test: the newest one, even if it is damaged. Some tests use a copy of
 * it, and these rotate through the copy destinations. Returns the failures of `chooseBackup`.
 * @param warn receives a warning for each place that could not be listed
 */
export function backupToTest(
  autopilot: Autopilot,
  service: ServiceSettings,
  number: number,
  warn: ((text: string) => void) | undefined,
): ResultAsync<Backup, Failure> {
  return safeTry(async function* () {
    const search = await searchBackups(autopilot, service)
    const usable = search.map(({newest}) => newest)
    const {found: listed, unsearched} = search.unwrapOr({found: [], unsearched: []})
    for (const reason of unsearched) warn?.(gapWarning(reason))

    const newest = [...knownBackups(autopilot, primaryTarget(autopilot.settings, service)), ...listed]
      .filter(({from, place}) => from === undefined && place === undefined)
      .filter(({time}) => !isInFuture(time, autopilot.timing.now()))
      .sort((a, b) => b.time - a.time)[0]
    if (newest?.state === 'damaged' && !(usable.isOk() && isNewer(usable.value, newest))) return ok(newest)

    const backup = yield* usable
    if (newest !== undefined && isNewer(newest, backup)) return ok(newest)

    const hasFailed = testHistory(autopilot, service).current?.result === 'failed'
    const targets = number % COPY_INTERVAL === 0 && !hasFailed ? await testableCopies(autopilot, service) : []
    const target = targets[(number / COPY_INTERVAL) % targets.length]
    const copy = target && (await chooseBackup(autopilot, service, {from: target.destination.name}))
    return copy?.isOk() === true && !isNewer(backup, copy.value) ? copy : ok(backup)
  })
}

/**
 * Chooses the newest usable copy at a destination, as `restore --from` does, and refuses it for the same reasons.
 * Returns the failures of `searchBackups`, and for a guest those of `checkUploadEnabled` and `uploadStorage`.
 */
export function copyToTest(
  autopilot: Autopilot,
  service: ServiceSettings,
  from: string,
  warn: ((text: string) => void) | undefined,
): ResultAsync<Backup, Failure> {
  return safeTry(async function* () {
    const copy = yield* chooseBackup(autopilot, service, {from})
    for (const warning of backupWarnings(copy, autopilot.timing.now(), from)) warn?.(warning)

    if (isInCluster(service) && copy.volume !== undefined) {
      yield* await checkUploadEnabled(autopilot, service)
      yield* uploadStorage(autopilot, copy)
    }

    return ok(copy)
  })
}

/**
 * Returns the copy destinations that take turns in restore tests. For a guest, it skips any destination from which
 * the backup would first have to be uploaded to the hypervisor.
 */
async function testableCopies({drivers, settings}: Autopilot, service: ServiceSettings): Promise<BackupTarget[]> {
  const targets = copyTargets(settings, [service]).filter(isActive)
  const source = drivers.source(service)
  const sandbox = source.tester ?? source.sandbox
  if (sandbox === undefined) return targets

  const testable: BackupTarget[] = []
  for (const target of targets) {
    const destination = await drivers.destination(target)
    if (destination.isOk() && destination.value.accepts.includes(sandbox.form)) testable.push(target)
  }

  return testable
}
