import path from 'node:path'
import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {testDatabases} from '../../platforms/databases/restore.js'
import {Shell} from '../../platforms/databases/shell.js'
import {currentRecord} from '../../platforms/docker/backup/describe.js'
import {obtainImage} from '../../platforms/docker/backup/images.js'
import {readRecord, type ApplicationRecord} from '../../platforms/docker/backup/record.js'
import {isDiskFull} from '../../platforms/files/folder-space.js'
import type {TestFolders} from './mounts.js'
import {tryProject, type ProjectResult} from './project.js'
import {recordedServices} from './recorded-services.js'
import type {TestProof, RunningTest} from './trial.js'
import {reportUnconfirmed} from './unconfirmed.js'

interface Limits {
  readonly lacksFiles: boolean
  /** Set for a host on which the login is not root. Restored files lose their owners there. */
  readonly lacksRoot?: boolean
}

/**
 * Checks the databases in a restored backup. For a Docker service, also starts its containers with the restored data.
 * Fails with `check-failed` if the data does not work. With `lacksFiles`, failing containers are only `unconfirmed`.
 */
export function testContents(
  trial: RunningTest,
  {host, root, scratch}: Omit<TestFolders, 'databases'>,
  {lacksFiles, lacksRoot = false}: Limits,
): ResultAsync<TestProof, Failure> {
  const {autopilot, healthChecks, service, signal, warn} = trial
  const {programs, timing: clock} = autopilot
  const shell = new Shell(programs, host, undefined)
  return safeTry(async function* () {
    const dumps = path.join(scratch, 'databases')
    yield* shell.run('mkdir -p -- "$1"', {args: [dumps]})
    const record = service.type === 'docker' ? yield* applicationOf(trial, {host, root}) : undefined
    const images = await localImages(typeof record === 'object' ? record : undefined, shell)
    const imageOf = (id: string): string => images.get(id) ?? id
    const options = {host, imageOf, discardsData: lacksRoot, components: trial.backup.components}
    const databases = yield* testDatabases(root, dumps, options, programs)
    for (const warning of [...databases.warnings, ...databases.differences]) warn(warning)

    let project: ProjectResult = {passed: []}
    if (typeof record === 'string') {
      project = {notStarted: record}
    } else if (record !== undefined && lacksRoot) {
      project = {notStarted: `without root on ${host?.destination}, a test only loads the dumps`}
    } else if (record !== undefined && databases.lacksDirectory) {
      project = {notStarted: 'their database was not loaded'}
    } else if (record !== undefined) {
      const checks = service.restoreTest?.checks ?? healthChecks
      const folders = {host, root, scratch, databases: databases.directories}
      const context = {checks, clock, programs, signal, warn}
      const tried = await tryProject(service.name, recordedServices(record), folders, context)
      if (tried.isErr() && tried.error.kind === 'check-failed' && host !== undefined) {
        const {details, message} = tried.error
        if (details?.signal === 'SIGKILL') return fail('no-capacity', `${message}, probably because memory ran out`)
        if (await isDiskFull(shell, root)) return fail('no-capacity', `${message}, probably because the disk is full`)
      }

      project = yield* tried.mapErr((failed) => (lacksFiles ? reportUnconfirmed(trial, failed, host) : failed))
    }

    if ('notStarted' in project) warn(`the containers were not started: ${project.notStarted}`)

    const checks = [...databases.passed, ...('passed' in project ? project.passed : [])]
    const isPartial = databases.warnings.length > 0 || 'notStarted' in project
    return ok({checks, ...(isPartial && {partial: true as const})})
  })
}

/**
 * Returns the Docker container definitions that were recorded in a backup. If it has none, the live
 * containers are inspected instead. Compose files inside the backup are never used, because they are untrusted. If no
 * definitions are available, returns the reason as text.
 */
function applicationOf(
  {autopilot: {programs}, service}: RunningTest,
  {host, root}: Pick<TestFolders, 'host' | 'root'>,
): ResultAsync<ApplicationRecord | string, Failure> {
  return readRecord({folder: path.join(root, METADATA_FOLDER), host}, programs).andThen((record) => {
    if (record !== undefined) return okAsync(record)
    return currentRecord(service, programs).orElse(({message}) =>
      ok(`the Docker container settings are not in the backup, and cannot be read from the host either: ${message}`),
    )
  })
}

/**
 * Maps the Docker image IDs in a backup to the IDs on the test machine. If an image is unavailable, its ID is left
 * unchanged, and the restore test reports the error when it tries to use that image.
 */
async function localImages(
  record: ApplicationRecord | undefined,
  {host, programs}: Shell,
): Promise<Map<string, string>> {
  const images = new Map<string, string>()
  for (const {image} of record?.containers ?? []) {
    if (!images.has(image.id)) images.set(image.id, await obtainImage(image, host, programs).unwrapOr(image.id))
  }

  return images
}
