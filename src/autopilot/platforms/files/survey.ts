import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import {packingProgram, TAR_ACCEPTED} from '../../core/programs/tar.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {ServiceFiles} from './kind.js'
import {selectFiles} from './selection.js'

/** Matches the size in a line of `tar --verbose`: `-rw-r--r-- 0/0 42 2026-01-31 03:30 ./etc/hosts` */
const FILE_SIZE = /^-\S+\s+\S+\s+(\d+) /
const ANY_ENTRY = /^\S{10,11} +\S+ +\d/m
const LISTING = ['--verbose', '--verbose', '--quoting-style=escape']

/**
 * Returns the bytes of the files that a backup would contain. This runs tar with /dev/null as its output, which makes
 * tar skip reading the file contents. Returns the failures of `selectFiles`.
 */
export function surveyFiles(
  service: ServiceSettings,
  layout: ServiceFiles,
  autopilot: Autopilot,
): ResultAsync<number, Failure> {
  const {programs} = autopilot
  const {host} = service
  return safeTry(async function* () {
    const {exclude, excludedPaths, paths} = yield* selectFiles(service, layout, autopilot)
    const packing = packingProgram({exclude, host, paths}, excludedPaths)
    const args = packing.args
      .map((arg) => (arg === '--file=-' ? '--file=/dev/null' : arg))
      .filter((arg) => arg !== '--sparse')
    let bytes = 0
    let hasText = false
    let hasEntry = false
    const onLine = (line: string): void => {
      bytes += Number(FILE_SIZE.exec(line)?.[1] ?? 0)
      hasText ||= line.trim() !== ''
      hasEntry ||= ANY_ENTRY.test(line)
    }

    yield* await programs.run({...packing, args: [...LISTING, ...args]}, {accepted: TAR_ACCEPTED, onLine})
    return hasText && !hasEntry ? fail('unexpected', 'tar printed a list of files in an unknown format') : ok(bytes)
  })
}
