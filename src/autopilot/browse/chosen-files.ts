import fs from 'node:fs'
import path from 'node:path'
import {setImmediate} from 'node:timers/promises'
import {err, ok, safeTry} from 'neverthrow'
import {extract} from 'tar-stream'
import {fail} from '../../domain/failure.js'
import type {TaskResult} from '../../services/operation/plan.js'
import type {Autopilot} from '../autopilot.js'
import {withCleanup, type Async, type Stream} from '../catalog/payload.js'
import type {FileEntry} from '../catalog/records.js'
import type {Backup} from '../catalog/selection.js'
import {openBackup, readFileList} from '../jobs/backups.js'
import {isWithin} from '../programs/compose-project.js'
import type {Programs} from '../programs/program.js'
import type {Chunks} from '../programs/streams.js'
import {unpackingProgram} from '../programs/tar.js'
import type {ServiceSettings} from '../settings/settings.js'
import {discardFolder} from '../sources/temporary.js'
import {filesInTar, pipeInto, tarOf, tryFiles} from '../sources/unpack.js'

/** The JSON output of restoring one file or folder. */
export interface ChosenFile extends TaskResult {
  readonly service: string
  readonly backup: string
  /** Path in the backup. */
  readonly path: string
  /** Path of the restored file or folder. */
  readonly target: string
  readonly files: number
  readonly sizeBytes: number
}

export interface PathChoice {
  /** Path in the backup. It may be relative to a folder of the service. */
  readonly wanted: string
  /** Absolute path of the folder that receives the file or folder. */
  readonly folder: string
  /** True if `wanted` is exactly as `listFiles` returns it. */
  readonly isExact?: boolean
}

export interface PathPlan {
  readonly preview: ChosenFile
  apply(): Async<ChosenFile>
}

/** Lists everything in a backup of files or of a container. Fails with `not-supported` for disk images. */
export function listFiles(autopilot: Autopilot, service: ServiceSettings, backup: Backup): Async<readonly FileEntry[]> {
  return safeTry(async function* () {
    const indexed = await readFileList(autopilot, service, backup)
    if (indexed.isOk() || indexed.error.kind !== 'not-supported') return indexed

    // The archive of a container is stored without a file list.
    const {stream} = yield* openBackup(autopilot, service, backup)
    if (stream?.format !== 'tar') return err(indexed.error)
    const files = yield* filesInTar((sink) => stream.read(sink))
    return ok(files.map((file) => ({...file, path: absolute(file.path)})))
  })
}

/** Plans to restore one file or folder. Fails with `not-found` or `already-exists`. */
export function planPathRestore(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
  {folder, isExact = false, wanted}: PathChoice,
): Async<PathPlan> {
  return safeTry(async function* () {
    const listed = yield* listFiles(autopilot, service, backup)
    const components = (backup.components ?? []).map(({name}) => name)
    const roots = isExact ? ['/'] : [...service.paths, ...components, '/']
    const found = roots
      .map((root) => absolute(path.join('/', root, wanted)))
      .find((candidate) => listed.some((file) => isWithin(file.path, candidate)))
    if (found === undefined) {
      return fail('not-found', `${backup.id} has no ${wanted}`, {
        hint: `To list its files: homelab autopilot backup files ${service.name}`,
      })
    }

    const target = path.join(folder, path.basename(found))
    if (fs.existsSync(target))
      return fail('already-exists', `${target} exists already`, {hint: 'Choose another folder: --to DIR'})

    const files = listed.filter((file) => file.type !== 'directory' && isWithin(file.path, found))
    const sizeBytes = files.reduce((sum, file) => sum + (file.sizeBytes ?? 0), 0)
    const preview = {service: service.name, backup: backup.id, path: found, target, files: files.length, sizeBytes}
    // The contents of a hard link may be stored under a name outside of the chosen path.
    const linked = files.flatMap(({link, type}) => (type === 'link' && link !== undefined ? absolute(link) : []))
    const members = [...new Set([found, ...linked.filter((name) => !isWithin(name, found))])]
    const apply = (): Async<ChosenFile> =>
      openBackup(autopilot, service, backup)
        .andThen((payload) => tarOf(payload, backup.id))
        .andThen((stream) => restoreMembers(stream, members, preview, autopilot.programs))
        .map(() => preview)
    return ok({preview, apply})
  })
}

/** Extracts next to the target first, so that the target only appears once the entire backup has passed its check. */
function restoreMembers(
  stream: Stream,
  members: readonly string[],
  {path: chosen, target}: ChosenFile,
  programs: Programs,
): Async<void> {
  const folder = path.dirname(target)
  return safeTry(async function* () {
    const temporary = yield* tryFiles(`write to ${folder}`, () => {
      fs.mkdirSync(folder, {recursive: true})
      return fs.mkdtempSync(path.join(folder, '.homelab-'))
    })
    const restored = unpackMembers(stream, members, temporary, programs).andThen(() =>
      tryFiles(`write ${target}`, () => moveOut(temporary, chosen, target)),
    )
    return withCleanup(restored, () => discardFolder(temporary, programs))
  })
}

function moveOut(temporary: string, chosen: string, target: string): void {
  const restored = path.join(fs.realpathSync(temporary), chosen)
  // A forged archive could replace a parent folder with a link, and make us move any file of this machine.
  if (fs.realpathSync(path.dirname(restored)) !== path.dirname(restored))
    throw new Error(`the backup has a symbolic link in ${path.dirname(chosen)}`)
  fs.renameSync(restored, target)
}

function unpackMembers(stream: Stream, members: readonly string[], folder: string, programs: Programs): Async<void> {
  // There may be more names than a command line allows.
  const list = path.join(folder, '.members')
  const tar = unpackingProgram(folder, undefined)
  const program = {...tar, args: [...tar.args, '--null', '--no-unquote', `--files-from=${list}`]}
  const read: Stream['read'] = (sink) =>
    stream.read(async (bytes) => {
      const {all, firstName} = await peek(bytes)
      // tar matches names literally. It begins them with `./`, while restic uses no prefix or `/`, depending on its version.
      const [prefix] = /^(?:\.?\/)?/.exec(firstName === '.' ? './' : firstName)!
      fs.writeFileSync(list, members.map((member) => prefix + member.slice(1)).join('\0'))
      await sink(all)
    })
  return pipeInto({read}, program, programs)
}

/** Reads the name of the first entry in a tar archive. `all` still yields the archive from its first byte. */
async function peek(bytes: Chunks): Promise<{readonly firstName: string; readonly all: Chunks}> {
  const iterator = bytes[Symbol.asyncIterator]()
  const head: Uint8Array[] = []
  const first: {name?: string} = {}
  const parser = extract()
  parser.once('entry', ({name}, entry) => {
    entry.on('error', () => {})
    first.name = name
  })
  // tar reports a malformed archive.
  parser.on('error', () => (first.name ??= ''))
  while (first.name === undefined) {
    const next = await iterator.next()
    if (next.done === true) break
    head.push(next.value)
    parser.write(next.value)
    await setImmediate()
  }

  parser.destroy()
  async function* all(): AsyncGenerator<Uint8Array> {
    try {
      yield* head
      yield* {[Symbol.asyncIterator]: () => iterator}
    } finally {
      await iterator.return?.()
    }
  }
  return {firstName: first.name ?? '', all: all()}
}

/** Converts a name in an archive to an absolute path without a trailing slash. */
function absolute(name: string): string {
  return `/${name.replaceAll(/^\.?\/+|\/+$/g, '')}`
}
