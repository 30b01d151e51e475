import path from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, failAsync, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {formatSize} from '../../../domain/text/size.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import {dumpedDatabases, loadHistory, saveLoadHistory, type LoadHistory} from '../../backup/catalog/load-history.js'
import {isTrusted} from '../../backup/catalog/selection.js'
import {reportFindings} from '../../backup/findings.js'
import {knownBackups, openBackup} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {withCleanup} from '../../core/drivers/payload.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {primaryTarget} from '../../core/settings/target.js'
import type {Backup, FindingDraft} from '../../core/state/catalog-records.js'
import {chooseWorkFolder, WORK_FOLDER_HINT} from '../../core/work-folder.js'
import {testDump} from '../../platforms/databases/restore.js'
import {Shell} from '../../platforms/databases/shell.js'
import {requireDocker} from '../../platforms/databases/test-load.js'
import {discardFolder, processFolder} from '../../platforms/files/temporary.js'
import {tryFiles} from '../../platforms/files/unpack.js'
import {extractMetadata} from './streamed.js'
import {chooseTestHost, hostSpace, removeHostLeftovers, withHostFolders} from './test-host.js'

/** Slightly less than a week, so that a nightly backup that starts a little earlier is still tested on the same weekday. */
const INTERVAL_MS = 6.5 * DAY_MS

/**
 * Test-loads the dumps that are due in the newest backups of these services: each database's first dump, one a week,
 * and every dump after one that failed or could not be tested. Call it after a backup run. It takes no lock, so it
 * delays no backup. Also cleans up after killed tests on the services' hosts. Never fails.
 * @returns a message for each database whose dump does not load. Each is also an open problem.
 */
export async function loadDueDumps(
  autopilot: Autopilot,
  services: readonly ServiceSettings[],
  signal: AbortSignal,
): Promise<string[]> {
  const {settings, state} = autopilot
  const messages: string[] = []
  await removeHostLeftovers(autopilot, services)
  for (const service of services) {
    const backup = knownBackups(autopilot, primaryTarget(settings, service)).find((known) => isTrusted(known))
    if (backup === undefined) continue

    const databases = dumpedDatabases(backup)
    const historyOf = (name: string): LoadHistory => loadHistory(state, service.name, name)
    const save = (name: string, history: LoadHistory): void => saveLoadHistory(state, service.name, name, history)
    const due = databases.filter(({name}) => isDue(historyOf(name), backup))

    if (service.restoreTest === undefined || settings.restoreTests.schedule === undefined) {
      for (const {name} of databases) save(name, {obstacle: 'restore tests are turned off'})
    } else if (due.length > 0) {
      const results = await loadDumps(autopilot, service, backup, due)
      if (signal.aborted) break

      for (const {name} of due) {
        const result = results.andThen((byName) => byName.get(name)!)
        if (result.isOk()) {
          save(name, {loaded: {run: backup.run, time: backup.time}})
        } else if (results.isOk() && result.error.kind === 'check-failed') {
          save(name, {loaded: historyOf(name).loaded, failure: result.error.message})
        } else {
          save(name, {...historyOf(name), obstacle: result.error.message})
        }
      }
    }

    const problems = databases.flatMap(({name}) => problemOf(service, name, historyOf(name)))
    const loaded = databases.filter(({name}) => historyOf(name).loaded !== undefined).map(({name}) => name)
    reportFindings(autopilot, {service: service.name, codes: ['dump-not-loadable']}, problems, ({subject}) =>
      loaded.includes(subject),
    )
    messages.push(...problems.map(({message}) => `${service.name}: ${message}`))
  }

  return messages
}

function isDue({failure, loaded, obstacle}: LoadHistory, backup: Backup): boolean {
  if (loaded === undefined || failure !== undefined || obstacle !== undefined) return true
  // The difference is negative if the clock was wrong at the last test.
  return Math.abs(backup.time - loaded.time) >= INTERVAL_MS
}

/** Restores only the dumps of a backup, and loads those of the given databases. Returns each result by its name. */
function loadDumps(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
  databases: readonly Component[],
): ResultAsync<Map<string, Result<unknown, Failure>>, Failure> {
  const {programs, state} = autopilot
  const sizeBytes = dumpedDatabases(backup).reduce((sum, database) => sum + (database.sizeBytes ?? 0), 0)
  const inodes = dumpedDatabases(backup).reduce((sum, database) => sum + (database.files ?? 0), 0)
  const part = {path: METADATA_FOLDER, files: 0, sizeBytes}
  const loadIn = (root: string, shell: Shell) =>
    safeTry(async function* () {
      yield* extractMetadata(yield* openBackup(autopilot, service, backup), {backup, part}, root, shell)
      const results = new Map<string, Result<unknown, Failure>>()
      for (const database of databases) results.set(database.name, await testDump(root, database, shell))
      return ok(results)
    })

  return safeTry(async function* () {
    const host = yield* chooseTestHost(autopilot, service, backup)
    const shell = new Shell(programs, host, undefined)
    if (host !== undefined) {
      return withHostFolders(autopilot, host, ({budget, root}) => {
        if (sizeBytes <= budget.bytes && inodes <= budget.inodes) return loadIn(root, shell)

        const amounts = `the dumps need ${formatSize(sizeBytes)}, and a test may use ${formatSize(budget.bytes)}`
        return failAsync('no-capacity', `${hostSpace(host)} has too little free space or too few inodes: ${amounts}`)
      })
    }

    yield* requireDocker(shell)
    const work = await chooseWorkFolder(autopilot, {bytes: sizeBytes, inodes})
    if (work.shortage !== undefined) return fail('no-capacity', `${work.shortage}. ${WORK_FOLDER_HINT}`)

    const folder = yield* tryFiles(`write to ${work.folder}`, () => processFolder(state, work.folder))
    // A restore can change the mode of its target, so the target is inside the private folder.
    const loading = loadIn(path.join(folder, 'files'), shell)
    return withCleanup(loading, () => discardFolder(folder, programs))
  })
}

function problemOf(service: ServiceSettings, database: string, {failure, loaded}: LoadHistory): FindingDraft[] {
  if (failure === undefined) return []
  return [
    {
      code: 'dump-not-loadable',
      subject: database,
      severity: 'problem',
      message: `the dump of ${database} does not load: ${failure}`,
      advice: prose`Fix the cause in the database, then back it up again: ${homelab`autopilot backup run ${service.name}`}`,
      ...(loaded && {holds: [loaded]}),
    },
  ]
}
