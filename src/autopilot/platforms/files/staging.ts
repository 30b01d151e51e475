import fs from 'node:fs'
import path from 'node:path'
import {ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import {withCleanup, type Payload} from '../../core/drivers/payload.js'
import type {CaptureContext, Captured} from '../../core/drivers/source.js'
import type {Programs} from '../../core/programs/program.js'
import {isListed, listingProgram, packingProgram} from '../../core/programs/tar.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {fileSet} from './file-set/file-set.js'
import type {ServiceFiles} from './kind.js'
import {wasUsed} from './roots.js'
import {tarStream} from './tar-stream.js'
import {discardFolder, emptyFolder} from './temporary.js'

/**
 * If a plugin exports at most this many top-level files, a file that disappears causes a warning. Larger exports
 * probably hold user data, where deletions are normal.
 */
const MAX_FIXED_ENTRIES = 20

/**
 * Backs up a service that exports its own data, such as a plugin. `write` fills a temporary folder, and `use` stores
 * the folder's contents.
 * Fails with `task-failed` if the files cannot be read. Also passes on the failures of `emptyFolder`, `write` and
 * `use`.
 */
export function captureStaged<T>(
  service: ServiceSettings,
  write: NonNullable<ServiceFiles['write']>,
  {autopilot, earlier, run}: CaptureContext & {readonly autopilot: Autopilot},
  use: (payload: Payload) => ResultAsync<T, Failure>,
): ResultAsync<Captured<T>, Failure> {
  const {programs} = autopilot

  function captureIn(folder: string): ResultAsync<Captured<T>, Failure> {
    return safeTry(async function* () {
      const warnings = yield* await write(service, folder, programs)
      const entries = yield* ResultAsync.fromPromise(entriesOf(folder, earlier[0]?.components ?? []), (error) =>
        failure('task-failed', `cannot read the files of ${service.name}: ${(error as Error).message}`),
      )
      const selection = {exclude: service.exclude, paths: ['/']}
      const components = yield* withoutExcluded(entries, selection, folder, programs)
      const program = packingProgram(selection, [], folder)
      const value = yield* use({
        stream: tarStream(program, programs),
        fileSet: fileSet({...selection, root: folder}, programs),
      })
      return ok({value, components, warnings})
    })
  }

  return emptyFolder(run, service.name, autopilot, earlier[0]).andThen((folder) =>
    withCleanup(captureIn(folder), () => discardFolder(folder, programs)),
  )
}

async function entriesOf(folder: string, previous: readonly Component[]): Promise<Component[]> {
  const entries = await fs.promises.readdir(folder, {withFileTypes: true})
  return entries.map((entry) => {
    const name = `/${entry.name}`
    const isDated = /\d{4}/.test(name)
    const isUnused = entry.isDirectory() && !wasUsed(name, previous) && !hasFiles(path.join(folder, name))
    return isDated || isUnused || entries.length > MAX_FIXED_ENTRIES ? {name, mayBeEmpty: true} : {name}
  })
}

/**
 * Drops excluded files and folders from the list of what a backup should contain. Otherwise, the autopilot would report
 * them as empty in the backup.
 */
function withoutExcluded(
  entries: readonly Component[],
  selection: Pick<ServiceSettings, 'exclude' | 'paths'>,
  folder: string,
  programs: Programs,
): ResultAsync<readonly Component[], Failure> {
  if (selection.exclude.length === 0) return okAsync(entries)

  const names = entries.map(({name}) => name)
  const listed = new ResultAsync(programs.run(listingProgram(selection, names, folder)))
  return listed.map((text) => entries.filter(({name}) => isListed(name, text)))
}

/** True if there is anything but directories below a local folder. */
export function hasFiles(folder: string): boolean {
  return fs.readdirSync(folder, {recursive: true, withFileTypes: true}).some((entry) => !entry.isDirectory())
}
