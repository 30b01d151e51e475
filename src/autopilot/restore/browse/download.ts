import fs from 'node:fs'
import path from 'node:path'
import {Readable} from 'node:stream'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {Autopilot} from '../../core/autopilot.js'
import {fsPath, toBytes} from '../../core/programs/file-names.js'
import {failureOfProgram, type Programs} from '../../core/programs/program.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {chooseWorkFolder, WORK_FOLDER_HINT} from '../../core/work-folder.js'
import {discardFolder, processFolder, unlockFiles} from '../../platforms/files/temporary.js'
import {tryFiles} from '../../platforms/files/unpack.js'
import {planPathRestore} from './chosen-files.js'
import {findPart} from './listing.js'

interface Download {
  /** The download's file name. For a folder, this is the name of the tar archive that contains it. */
  readonly name: string
  /** The size of the file. Absent if the download is an archive of a folder. */
  readonly sizeBytes?: number
  /**
   * The data to download. If it is incomplete, the stream ends with an error, and the caller must abort its HTTP
   * response.
   */
  readonly content: Readable
}

/**
 * tar writes a valid end-of-archive marker even when it fails. So this many final bytes are sent only after tar has
 * succeeded. A failed download then ends in the middle of a tar block, and is clearly incomplete.
 */
const WITHHELD_BYTES = 2 * 10_240 + 1

/**
 * Restores a file or folder to a temporary folder, and streams it from there. Nothing is sent before the backup has
 * been read and checked. The folder is deleted when `content` closes.
 * Fails with `no-capacity` if every work folder is too small. Also passes on the failures of `planPathRestore` and
 * of reading the backup.
 * @param wanted absolute path in the backup
 */
export function download(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
  wanted: string,
): ResultAsync<Download, Failure> {
  const {programs, state} = autopilot
  return safeTry(async function* () {
    const part = yield* findPart(autopilot, service, backup, {wanted, isExact: true})
    const {files, path: chosen, sizeBytes} = part
    const work = await chooseWorkFolder(autopilot, {bytes: sizeBytes, inodes: files})
    // A download is deleted soon, so it may use the reserve.
    if (sizeBytes > work.freeBytes || files > work.freeInodes) {
      return fail('no-capacity', `cannot download ${chosen}: ${work.shortage}`, {
        hint: prose`${WORK_FOLDER_HINT}. To restore it elsewhere: ${homelab`autopilot restore ${service.name} --path ${chosen} --to DIR`}`,
      })
    }

    const folder = yield* tryFiles(`write to ${work.folder}`, () => processFolder(state, work.folder))
    const remove = (): Promise<void> => discardFolder(folder, programs)
    const prepared = safeTry(async function* () {
      const plan = yield* planPathRestore(autopilot, service, backup, {folder, wanted, part})
      const {target} = yield* plan.apply()
      await unlockFiles(folder, programs)
      const opened = yield* tryFiles(`read ${chosen}`, () => openDownload(target, programs))
      opened.content.once('close', () => void remove())
      return ok(opened)
    })
    return prepared.orTee(remove)
  })
}

function openDownload(file: string, programs: Programs): Download {
  const name = path.basename(file)
  const stats = fs.lstatSync(fsPath(file))
  if (stats.isFile()) return {name, sizeBytes: stats.size, content: fs.createReadStream(fsPath(file))}
  // Send anything but a regular file as a tar archive. Opening a restored symbolic link directly could expose any file
  // on this machine.
  return {name: `${name}.tar`, content: Readable.from(archiveOf(file, programs), {objectMode: false})}
}

/** Streams a file or folder as a tar archive. If tar fails, this throws before the end of the archive is sent. */
export async function* archiveOf(file: string, programs: Programs): AsyncGenerator<Uint8Array> {
  // An argument must be UTF-8, but tar reads octal escapes in a name.
  const name = toBytes(path.basename(file)).replaceAll(
    /[\\\u0080-\u00FF]/g,
    (byte) => `\\${byte.charCodeAt(0).toString(8)}`,
  )
  const args = ['--create', '--file=-', `--directory=${path.dirname(file)}`, '--', `./${name}`]
  const program = {command: 'tar', args}
  const tar = await programs.start(program)
  let withheld = Buffer.alloc(0)
  let isRead = false
  try {
    for await (const piece of tar.process.stdout) {
      const pending = Buffer.concat([withheld, piece as Buffer])
      withheld = pending.subarray(-WITHHELD_BYTES)
      if (pending.length > WITHHELD_BYTES) yield pending.subarray(0, -WITHHELD_BYTES)
    }

    isRead = true
  } finally {
    if (!isRead) tar.stop()
  }

  const failed = failureOfProgram(program, await tar.ended)
  if (failed !== undefined) throw new Error(failed.message)

  yield withheld
}
