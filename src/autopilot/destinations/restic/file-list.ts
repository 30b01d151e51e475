import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {createInterface} from 'node:readline'
import {pipeline} from 'node:stream/promises'
import {createGunzip, createGzip} from 'node:zlib'
import * as z from 'zod/mini'
import {defined} from '../../../domain/defined.js'
import type {Async} from '../../catalog/payload.js'
import type {FileEntry} from '../../catalog/records.js'
import {isWithin} from '../../programs/compose-project.js'
import {parseJson} from './messages.js'
import type {Restic} from './restic.js'
import {snapshotSchema, type SnapshotRecord} from './snapshots.js'

const nodeSchema = z.object({
  path: z.string(),
  type: z.string(),
  size: z.optional(z.number()),
  mtime: z.optional(z.string()),
  uid: z.optional(z.number()),
  gid: z.optional(z.number()),
})
/** A line of `restic ls`. */
export type Node = z.infer<typeof nodeSchema>

const changeSchema = z.object({path: z.string(), modifier: z.string()})

/** The restic types that have another name in tar. */
const TAR_TYPES = new Map([
  ['dir', 'directory'],
  ['dev', 'block-device'],
  ['chardev', 'character-device'],
])

/** Lists everything in a snapshot, including the directories above its paths. Returns the snapshot, which restic prints first. */
export function listNodes(restic: Restic, id: string, onNode: (node: Node) => void): Async<SnapshotRecord | undefined> {
  let snapshot: SnapshotRecord | undefined
  const onLine = (line: string): void => {
    const node = parseJson(line, nodeSchema)
    if (node === undefined) snapshot ??= parseJson(line, snapshotSchema)
    else onNode(node)
  }

  return restic.run(['ls', '--json', id], {onLine}).map(() => snapshot)
}

/** Converts a node to the entry that tar would list. tar omits sockets, and the directories above `roots`. */
export function entryOf(
  {mtime = '', path: file, size = 0, type}: Node,
  roots: readonly string[],
): FileEntry | undefined {
  if (type === 'socket' || (type === 'dir' && !roots.some((root) => isWithin(file, root)))) return undefined
  const modifiedAt = Math.floor(Date.parse(mtime) / 1000)
  return {
    path: file,
    type: TAR_TYPES.get(type) ?? type,
    ...defined({sizeBytes: type === 'file' ? size : undefined}),
    ...(Number.isFinite(modifiedAt) && {modifiedAt}),
  }
}

/** Returns the files whose contents differ between two snapshots. */
export function modifiedFiles(restic: Restic, earlier: string, later: string): Async<ReadonlySet<string>> {
  const modified = new Set<string>()
  const onLine = (line: string): void => {
    const change = parseJson(line, changeSchema)
    if (change?.modifier.includes('M') === true) modified.add(change.path)
  }

  return restic.run(['diff', '--json', earlier, later], {onLine}).map(() => modified)
}

/**
 * Keeps the file list of a service's newest backup on this machine. The next backup is compared with it, and listing a stream would
 * download all of it. The file has the snapshot ID in its first line, and then one JSON entry per line.
 */
export class FileListCache {
  readonly #file: string | undefined

  constructor(cacheFolder: string | undefined, service: string) {
    this.#file = cacheFolder && path.join(cacheFolder, 'restic-files', `${encodeURIComponent(service)}.gz`)
  }

  /** Returns undefined if the list of another snapshot is cached, or if the cache is unreadable. */
  async read(id: string): Promise<FileEntry[] | undefined> {
    if (this.#file === undefined) return undefined
    try {
      const gunzip = createGunzip().end(await fs.promises.readFile(this.#file))
      let entries: FileEntry[] | undefined
      for await (const line of createInterface({input: gunzip})) {
        if (entries !== undefined) entries.push(JSON.parse(line) as FileEntry)
        else if (line === id) entries = []
        else break
      }

      return entries
    } catch {
      return undefined
    }
  }

  /** Ignores errors, because the list can be read from the repository instead. */
  async write(id: string, entries: readonly FileEntry[]): Promise<void> {
    if (this.#file === undefined) return
    function* lines(): Generator<string> {
      yield `${id}\n`
      for (const entry of entries) yield `${JSON.stringify(entry)}\n`
    }

    const temporary = `${this.#file}.${randomBytes(4).toString('hex')}.tmp`
    try {
      await fs.promises.mkdir(path.dirname(this.#file), {recursive: true, mode: 0o700})
      await pipeline(lines(), createGzip(), fs.createWriteStream(temporary, {flags: 'wx', mode: 0o600}))
      await fs.promises.rename(temporary, this.#file)
    } catch {
      await fs.promises.unlink(temporary).catch(() => {})
    }
  }
}
