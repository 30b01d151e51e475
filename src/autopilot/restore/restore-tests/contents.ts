import fs from 'node:fs'
import path from 'node:path'
import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import type {Programs} from '../../core/programs/program.js'
import {testDatabases} from '../../platforms/databases/restore.js'
import {currentRecord} from '../../platforms/docker/backup/describe.js'
import {obtainImage} from '../../platforms/docker/backup/images.js'
import {readRecord, type ApplicationRecord} from '../../platforms/docker/backup/record.js'
import {tryFiles} from '../../platforms/files/unpack.js'
import type {TestFolders} from './mounts.js'
import {tryProject, type ProjectResult} from './project.js'
import {recordedServices} from './recorded-services.js'
import type {TestProof, RunningTest} from './trial.js'
import {reportUnconfirmed} from './unconfirmed.js'

/**
 * Checks the databases in a restored backup. For a Docker service, also starts its containers with the restored data.
 * Fails with `check-failed` if the data does not work. With `lacksFiles`, failing containers are only `unconfirmed`.
 */
export function testContents(
  trial: RunningTest,
  {root, scratch}: Omit<TestFolders, 'databases'>,
  {lacksFiles}: {readonly lacksFiles: boolean},
): ResultAsync<TestProof, Failure> {
  const {autopilot, healthChecks, service, signal, warn} = trial
  const {programs, timing: clock} = autopilot
  return safeTry(async function* () {
    const dumps = path.join(scratch, 'databases')
    yield* tryFiles(`create ${dumps}`, () => fs.mkdirSync(dumps, {recursive: true}))
    const record = service.type === 'docker' ? yield* applicationOf(trial, root) : undefined
    const images = await localImages(typeof record === 'object' ? record : undefined, programs)
    const databases = yield* testDatabases(root, dumps, {imageOf: (id) => images.get(id) ?? id}, programs)
    for (const warning of [...databases.warnings, ...databases.differences]) warn(warning)

    let project: ProjectResult = {passed: []}
    if (typeof record === 'string') {
      project = {notStarted: record}
    } else if (record !== undefined) {
      const checks = service.restoreTest?.checks ?? healthChecks
      const folders = {root, scratch, databases: databases.directories}
      const context = {checks, clock, programs, signal, warn}
      project = yield* tryProject(service.name, recordedServices(record), folders, context).mapErr((failed) =>
        lacksFiles ? reportUnconfirmed(trial, failed) : failed,
      )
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
  root: string,
): ResultAsync<ApplicationRecord | string, Failure> {
  return readRecord({folder: path.join(root, METADATA_FOLDER)}, programs).andThen((record) => {
    if (record !== undefined) return okAsync(record)
    return currentRecord(service, programs).orElse(({message}) =>
      ok(`the Docker container settings are not in the backup, and cannot be read from the host either: ${message}`),
    )
  })
}

/**
 * Maps the Docker image IDs in a backup to the IDs on this machine. If an image is unavailable, its ID is left
 * unchanged, and the restore test reports the error when it tries to use that image.
 */
async function localImages(record: ApplicationRecord | undefined, programs: Programs): Promise<Map<string, string>> {
  const images = new Map<string, string>()
  for (const {image} of record?.containers ?? []) {
    if (!images.has(image.id)) images.set(image.id, await obtainImage(image, undefined, programs).unwrapOr(image.id))
  }

  return images
}
