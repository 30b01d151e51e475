import {createHash} from 'node:crypto'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {dictionary} from '../../domain/dictionary.js'
import type {Autopilot} from '../autopilot.js'
import type {Backup} from '../catalog/selection.js'
import type {ServiceSettings} from '../settings/settings.js'
import {fail, type Failure} from '../../domain/failure.js'
import {scaled} from './chunks.js'
import {packerOf} from '../destinations/archive-folder/packing.js'
import {openBackup} from '../jobs/backups.js'
import {Measurement, type MeasuredBackup} from './measure.js'
import {PieceSizes} from './pieces.js'
import {failureOfProgram, type Program, type Programs} from '../programs/program.js'
import {TAR_ACCEPTED} from '../programs/tar.js'
import type {ServiceFiles} from '../sources/kind.js'
import {allowsDirectRead, withPacking} from '../sources/packing.js'
import {selectFiles} from '../sources/selection.js'

/** A file as listed by tar. */
export interface ListedFile {
  /** Name as printed by tar, with escaped special characters. */
  readonly name: string
  readonly sizeBytes: number
  /** ms since 1970 */
  readonly changedAt: number
}

/** If there are more data than this, only a sample is read. */
export const MOST_READ = 1024 ** 3

/** The present files of a service. */
export interface CurrentFiles extends MeasuredBackup {
  readonly files: readonly ListedFile[]
}

/** Measures how much storage backups of a service need, without making a backup. */
export class FileMeasurer {
  readonly #sizes: PieceSizes

  constructor(
    readonly service: ServiceSettings,
    readonly layout: ServiceFiles,
    private readonly autopilot: Autopilot,
    private readonly mostRead = MOST_READ,
  ) {
    this.#sizes = new PieceSizes(autopilot.programs)
  }

  /**
   * Measures the present files. `pre` and `post` do not run, because they are only for real backups.
   * @param run used in the names of temporary files
   */
  async current(run: string): Promise<Result<CurrentFiles, Failure>> {
    const {autopilot, layout, service} = this
    return selectFiles(service, layout, autopilot).andThen((selection) =>
      withPacking(
        service,
        layout,
        {programs: autopilot.programs, run, selection},
        ({program}) => new ResultAsync(this.#measure(program)),
      ),
    )
  }

  /**
   * Measures a stored backup.
   * @param archive also measure the size of a compressed archive
   */
  async stored(backup: Backup, {archive}: {readonly archive: boolean}): Promise<Result<MeasuredBackup, Failure>> {
    const payload = await openBackup(this.autopilot, this.service, backup)
    if (payload.isErr()) return err(payload.error)
    const {stream} = payload.value
    if (stream === undefined) return fail('not-supported', `backup ${backup.id} cannot be read as an archive`)
    const measurement = this.#start(archive ? packerOf(this.autopilot.settings.backup) : undefined)
    let measured: Result<void, Failure> = ok(undefined)
    const read = await stream.read(async (tar) => {
      measured = await measurement.archive(tar)
    })
    const ended = await measurement.end()
    return read.andThen(() => measured).andThen(() => ended)
  }

  close(): void {
    this.#sizes.close()
  }

  #start(packer: Program | undefined): Measurement {
    return new Measurement(
      {packer, single: allowsDirectRead(this.service, this.layout)},
      this.#sizes,
      this.autopilot.programs,
    )
  }

  async #measure(program: Program): Promise<Result<CurrentFiles, Failure>> {
    const listed = await listFiles(program, this.autopilot.programs)
    if (listed.isErr()) return err(listed.error)
    const files = listed.value
    const total = files.reduce((sum, {sizeBytes}) => sum + sizeBytes, 0)
    const measured = total > this.mostRead ? await this.#sample(files, total, program) : await this.#all(program)
    return measured.map((backup) => ({...backup, files}))
  }

  async #all(program: Program): Promise<Result<MeasuredBackup, Failure>> {
    const measurement = this.#start(packerOf(this.autopilot.settings.backup))
    const read = await this.#read(program, '', (data) => measurement.archive(data))
    const ended = await measurement.end()
    return read.andThen(() => ended)
  }

  /** Measures a sample of the files, and multiplies the result. */
  async #sample(
    files: readonly ListedFile[],
    total: number,
    program: Program,
  ): Promise<Result<MeasuredBackup, Failure>> {
    const measurement = this.#start(packerOf(this.autopilot.settings.backup))
    const {parts, whole} = sampleFiles(files, this.mostRead)
    const names = whole.map(({name}) => `${name}\n`).join('')
    let read = await this.#read(packingSome(program), names, (data) => measurement.archive(data))
    for (const part of parts)
      if (read.isOk())
        read = await this.#read(readingPart(part, this.service.host), '', (data) => measurement.part(data))
    const ended = await measurement.end()
    return read
      .andThen(() => ended)
      .map(({archiveBytes, chunks, sizeBytes}) => {
        const scale = total / Math.max(1, sizeBytes)
        return {
          ...{sizeBytes: total, archiveBytes: archiveBytes * scale},
          chunks: scaled(chunks, scale),
        }
      })
  }

  async #read(
    program: Program,
    input: string,
    take: (data: AsyncIterable<Uint8Array>) => Promise<Result<void, Failure>>,
  ): Promise<Result<void, Failure>> {
    const {ended, process: reader} = this.autopilot.programs.start(program)
    reader.stdin.end(input)
    const taken = await take(reader.stdout)
    const failed = failureOfProgram(program, await ended, TAR_ACCEPTED)
    return failed === undefined ? taken : err(failed)
  }
}

/** Matches a line of `tar --verbose`: `-rw-r--r-- root/root 42 2026-01-31 03:30:00.123456789 ./etc/hosts` */
const LINE = /^-\S+\s+\S+\s+(\d+) (\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d(?:\.\d{1,3})?)\d* +(.+)$/

/** Lists the files that a tar program would pack. With /dev/null as its output, tar does not read their contents. */
async function listFiles(packing: Program, programs: Programs): Promise<Result<ListedFile[], Failure>> {
  const args = packing.args
    .map((arg) => (arg === '--file=-' ? '--file=/dev/null' : arg))
    .filter((arg) => arg !== '--sparse')
  const words = ['--verbose', '--verbose', '--full-time', '--utc', '--quoting-style=escape']
  const listed = await programs.run({...packing, args: [...words, ...args]}, {accepted: TAR_ACCEPTED})
  return listed.map((text) =>
    text.split('\n').flatMap((line) => {
      const [, size, date, time, name] = LINE.exec(line) ?? []
      return name === undefined ? [] : {name, sizeBytes: Number(size), changedAt: Date.parse(`${date}T${time}Z`)}
    }),
  )
}

const MIB = 1024 * 1024
/** Larger files are sampled in parts of this size. */
const PART_MIB = 32
const PART_BYTES = PART_MIB * MIB
/** Number of files of the same size that are chosen together, because they may be copies of each other. */
const TOGETHER = 4

interface FileSample {
  readonly whole: readonly ListedFile[]
  readonly parts: readonly {readonly file: ListedFile; readonly index: number}[]
}

/** Chooses files with about the given number of bytes. The choice is always the same, and copies of a file are chosen together. */
function sampleFiles(files: readonly ListedFile[], bytes: number): FileSample {
  const share = bytes / files.reduce((sum, {sizeBytes}) => sum + sizeBytes, 0)
  const equal = new Map<number, number>()
  const whole: ListedFile[] = []
  const parts: FileSample['parts'][number][] = []
  for (const file of files) {
    const {sizeBytes} = file
    const rank = equal.get(sizeBytes) ?? 0
    equal.set(sizeBytes, rank + 1)
    const group = Math.floor(rank / TOGETHER)
    for (let index = 0; index * PART_BYTES < sizeBytes; index++) {
      const number = createHash('md5').update(`${sizeBytes}/${group}/${index}`).digest().readUInt32LE()
      if (number / 2 ** 32 >= share) continue
      if (sizeBytes <= PART_BYTES) whole.push(file)
      else parts.push({file, index})
    }
  }

  return {whole, parts}
}

/** Changes a tar program so that it packs only the files whose names it reads from stdin. */
function packingSome({args, ...program}: Program): Program {
  const options = args.slice(0, args.indexOf('--')).filter((arg) => arg.startsWith('--'))
  return {...program, args: [...options, '--no-recursion', '--files-from=-']}
}

/** Returns a program that reads a part of a file. */
function readingPart({file, index}: FileSample['parts'][number], host: Program['host']): Program {
  const name = Buffer.from(unescaped(file.name), 'latin1').toString()
  const args = [`if=/${name}`, 'bs=1M', `skip=${index * PART_MIB}`, `count=${PART_MIB}`]
  return {command: 'dd', args, host}
}

const ESCAPES = dictionary<string>({n: '\n', t: '\t', r: '\r', a: '\x07', b: '\b', f: '\f', v: '\v'})

function unescaped(name: string): string {
  return name.replaceAll(/\\([0-7]{3}|.)/g, (_, code: string) =>
    code.length === 3 ? String.fromCharCode(Number.parseInt(code, 8)) : (ESCAPES[code] ?? code),
  )
}
