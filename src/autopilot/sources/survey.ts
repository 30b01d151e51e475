import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import type {Autopilot} from '../autopilot.js'
import {sinkFailure, type Async} from '../catalog/payload.js'
import type {Sample, Survey, SurveyedFile} from '../catalog/source.js'
import {failureOfProgram, type Program, type Programs} from '../programs/program.js'
import {packingProgram, TAR_ACCEPTED} from '../programs/tar.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {ServiceFiles} from './kind.js'
import {selectFiles} from './selection.js'

/** Matches a line of `tar --verbose`: `-rw-r--r-- root/root 42 2026-01-31 03:30:00.123456789 ./etc/hosts` */
const LINE = /^-\S+\s+\S+\s+(\d+) (\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d(?:\.\d{1,3})?)\d* +(\.\/.+)$/
const LISTING = ['--verbose', '--verbose', '--full-time', '--utc', '--quoting-style=escape']
/** To estimate a backup's size, files are sampled at this many evenly spaced points in the data. */
const SAMPLE_RUNS = 16

interface ListedFile extends SurveyedFile {
  /** The file name as tar prints and reads it, with special characters escaped. */
  readonly name: string
}

/**
 * Lists the files that a backup would contain. This runs tar with /dev/null as its output, which makes tar skip reading
 * the file contents. Returns the failures of `selectFiles`.
 */
export function surveyFiles(service: ServiceSettings, layout: ServiceFiles, autopilot: Autopilot): Async<Survey> {
  const {programs} = autopilot
  const {host} = service
  return safeTry(async function* () {
    const {exclude, excludedPaths, paths} = yield* selectFiles(service, layout, autopilot)
    const packing = packingProgram({exclude, host, paths}, excludedPaths)
    const args = packing.args
      .map((arg) => (arg === '--file=-' ? '--file=/dev/null' : arg))
      .filter((arg) => arg !== '--sparse')
    const text = yield* await programs.run({...packing, args: [...LISTING, ...args]}, {accepted: TAR_ACCEPTED})
    const files = text.split('\n').flatMap((line): ListedFile[] => {
      const [, size, date, time, name] = LINE.exec(line) ?? []
      return name === undefined ? [] : [{name, sizeBytes: Number(size), changedAt: Date.parse(`${date}T${time}Z`)}]
    })
    return ok({sizeBytes: sizeOf(files), files, sample: (bytes: number) => sampleOf(files, bytes, host, programs)})
  })
}

function sampleOf(files: readonly ListedFile[], bytes: number, host: Program['host'], programs: Programs): Sample {
  const runDistance = Math.max(1, sizeOf(files) / SAMPLE_RUNS)
  let offset = 0
  const chosen = files.filter(({sizeBytes}) => {
    const start = offset % runDistance
    offset += sizeBytes
    return start < bytes / SAMPLE_RUNS || start + sizeBytes > runDistance
  })
  const args = ['--create', '--file=-', '--format=posix', '--sparse', '--directory=/', '--files-from=-']
  const program = {command: 'tar', args, host}

  return {
    read: (sink) =>
      safeTry(async function* () {
        const tar = programs.start(program)
        tar.process.stdin.end(chosen.map(({name}) => `${name}\n`).join(''))
        // Node discards the unread output of a program that exits, unless there is a listener.
        tar.process.stdout.on('readable', () => {})
        let readBytes = 0
        async function* chunks(): AsyncGenerator<Uint8Array> {
          for await (const chunk of tar.process.stdout as AsyncIterable<Uint8Array>) {
            yield chunk
            readBytes += chunk.length
            if (readBytes > 4 * bytes) return
          }
        }

        yield* ResultAsync.fromThrowable(sink, sinkFailure)(chunks()).orTee(() => tar.stop())
        if (readBytes > 4 * bytes) {
          tar.stop()
          return ok(Math.min(readBytes, sizeOf(chosen)))
        }

        const failed = failureOfProgram(program, await tar.ended, TAR_ACCEPTED)
        return failed === undefined ? ok(sizeOf(chosen)) : err(failed)
      }),
  }
}

function sizeOf(files: readonly SurveyedFile[]): number {
  return files.reduce((sum, {sizeBytes}) => sum + sizeBytes, 0)
}
