import {deflateRawSync, inflateRawSync} from 'node:zlib'
import {err, ok, Result, ResultAsync, safeTry} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import {ByteReader} from '../../../domain/shell/byte-reader.js'
import {sinkFailure, type Sink, type SnapshotEntry} from '../../core/drivers/payload.js'
import {literalPattern} from '../../core/programs/exclude-patterns.js'
import {decodeUtf8, encodeUtf8, isLossy, replaceInvalid} from '../../core/programs/file-names.js'
import {parseJson, resticReports} from '../../core/programs/restic-messages.js'
import {drain, type Chunks} from '../../core/programs/streams.js'
import {readEntries, type Take, type TarEntry} from '../../core/programs/tar-entries.js'
import {toBytes, toText, type ByteString} from '../../core/programs/tar-format.js'
import {AT_ONCE, planExtraction, type ExtractionPlan} from './extraction-plan.js'
import {PiecePlanner, type Piece} from './mirror/pieces.js'
import type {Restic} from './restic.js'

/** Maximum number of file names in one restic command. */
const MAX_NAMES = 2000
/**
 * The text that starts each file in the output of `restic find`. It cannot occur inside a JSON string, where the quotes
 * would be escaped.
 */
const NODE_START = '{"path":'

const TYPES = new Map<string, TarEntry['type']>([
  ['file', 'file'],
  ['dir', 'directory'],
  ['symlink', 'symlink'],
  ['fifo', 'fifo'],
  ['dev', 'block-device'],
  ['chardev', 'character-device'],
])

/** The setuid, setgid and sticky bits in Go's `FileMode`, and in POSIX. */
const MODE_BITS = [
  [2 ** 23, 0o4000],
  [2 ** 22, 0o2000],
  [2 ** 20, 0o1000],
] as const

const nodeSchema = z.object({
  path: z.string(),
  type: z.string(),
  mode: z.optional(z.number()),
  uid: z.optional(z.number()),
  gid: z.optional(z.number()),
  size: z.optional(z.number()),
  mtime: z.string(),
  ctime: z.optional(z.string()),
  links: z.optional(z.number()),
  linktarget: z.optional(z.string()),
  inode: z.optional(z.number()),
  device_id: z.optional(z.number()),
})

type OnFile = (entry: SnapshotEntry, take: Take | undefined) => Promise<void>

/** The restic commands that read one snapshot. */
interface Commands {
  /** True if the data comes over a connection that can be lost. */
  readonly isRemote: boolean
  readonly find: (pattern: string, sink: Sink) => ResultAsync<void, Failure>
  /** Runs `restic dump`, which outputs a directory as an archive, and a regular file as its plain contents. */
  dump(path: string, sink: Sink, format?: 'zip'): ResultAsync<void, Failure>
}

/** Restores files and directories with their full paths below a folder. Fails like `Restic.run`. */
export function extractFiles(
  restic: Restic,
  id: string,
  folder: string,
  paths: readonly string[],
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const restore = ['restore', id, '--target', folder, ...((await restic.isAtLeast(15)) ? ['--sparse'] : [])]
    for (let start = 0; start < paths.length; start += MAX_NAMES) {
      const patterns = paths.slice(start, start + MAX_NAMES).map((path) => replaceInvalid(literalPattern(path), '*'))
      yield* restic.run(paths.includes('/') ? restore : [...restore, ...patterns.map((text) => `--include=${text}`)])
    }

    return ok()
  })
}

/**
 * Calls `onFile` for each file at or below a path in a restic snapshot. Contents and exact names come from `restic
 * dump`, and other metadata from `restic find`. Fails if either command fails. Other errors, such as one thrown by
 * `onFile`, give `task-failed` (`no-capacity` for a full disk). Returns how to extract those files.
 */
export function readFiles(path: string, onFile: OnFile, commands: Commands): ResultAsync<ExtractionPlan, Failure> {
  return safeTry(async function* () {
    const found = yield* findNodes(path, commands.find)
    const nodes = nodesIn(found)
    const first = yield* ResultAsync.fromThrowable(async () => nodes.next().value, sinkFailure)()
    let next = first

    /**
     * Skips ahead to the path `name` in the snapshot's file list, and returns its entry. The files skipped on the way
     * are passed to `onFile` without contents.
     */
    async function skipTo(name?: string): Promise<SnapshotEntry | undefined> {
      for (let node = next; node !== undefined; node = next) {
        next = nodes.next().value
        if (name !== undefined && comparable(node.path) === comparable(name)) return node

        const take = node.size === 0 ? takeNothing : undefined
        await onFile({...node, hasUnknownName: isLossy(toText(node.path))}, take)
      }

      return undefined
    }

    const merge: Sink = async (bytes) => {
      for await (const {entry, take} of readEntries(bytes)) {
        if (entry.path === '/') continue

        const node = await skipTo(entry.path)
        if (node === undefined) throw new Error(`${toText(entry.path)} is missing from restic's file list`)

        await onFile({...node, ...defined({path: entry.path, link: entry.link, attributes: entry.attributes})}, take)
      }
    }

    function readPiece(piece: Omit<Piece, 'bytes'>): ResultAsync<void, Failure> {
      const name = toText(piece.path)
      if (piece.isFile) {
        return commands.dump(name, async (bytes) => {
          const reader = new ByteReader(bytes)
          await onFile((await skipTo(piece.path))!, (length) => reader.take(length))
          await drain(bytes)
        })
      }

      // If restic cannot encode the name of an extended attribute in a tar header, dump as zip instead. Zip has no
      // extended attributes, and restic still verifies all the data.
      return commands
        .dump(name, merge)
        .orElse((failed) =>
          resticReports(failed, 'unencodable-header') ? commands.dump(name, drain, 'zip') : err(failed),
        )
    }

    const isFolder = path === '/' || first?.type === 'directory'
    const pieces = isFolder && commands.isRemote ? yield* Result.fromThrowable(planPieces, sinkFailure)(found) : []
    if (pieces.length > 1) {
      for (const piece of pieces) yield* readPiece(piece)
    } else if (isFolder || first?.type === 'file') {
      yield* readPiece({path: toBytes(path), isFile: !isFolder})
    }

    yield* ResultAsync.fromThrowable(skipTo, sinkFailure)()
    const paths = pieces.map((piece) => piece.path)
    return ok(paths.length > 1 ? planExtraction(paths, nodesIn(found)) : AT_ONCE)
  })
}

/** Returns the names of each hard-linked file in a snapshot, which `restic ls` does not show. Fails like `readFiles`. */
export function findHardLinks(find: Commands['find']): ResultAsync<ByteString[][], Failure> {
  function group(found: readonly Buffer[]): ByteString[][] {
    const linked: SnapshotEntry[] = []
    for (const node of nodesIn(found)) if (node.inode !== undefined) linked.push(node)

    return [...Map.groupBy(linked, ({inode, size}) => `${inode} ${size}`).values()].map((nodes) =>
      nodes.map(({path}) => path),
    )
  }

  return findNodes('/', find).andThen(Result.fromThrowable(group, sinkFailure))
}

/** Keeps the output of `restic find` compressed in memory, because a list of 400,000 files takes 130 MB. */
function findNodes(path: string, find: Commands['find']): ResultAsync<Buffer[], Failure> {
  const found: Buffer[] = []
  return find(path === '/' ? '*' : literalPattern(path), async (bytes) => {
    for await (const chunk of bytes) found.push(Buffer.from(deflateRawSync(chunk, {level: 1})))
  }).map(() => found)
}

async function* takeNothing(): Chunks {}

/** Divides the files in the output of `restic find` into pieces, so that a lost connection costs only one. */
function planPieces(found: readonly Buffer[]): Piece[] {
  let totalBytes = 0
  for (const {size} of nodesIn(found)) totalBytes += size

  const planner = new PiecePlanner(totalBytes, true)
  for (const {path, size} of nodesIn(found)) if (size > 0) planner.add(path, size, true)
  return planner.finish()
}

function comparable(name: string): string {
  return replaceInvalid(toText(name), '\uFFFD')
}

/** Parses the output of `restic find`, which is one line of any length. Throws if it is malformed. */
function* nodesIn(blocks: readonly Buffer[]): Generator<SnapshotEntry, undefined> {
  let rest = ''
  let isFirst = true
  for (const [index, block] of blocks.entries()) {
    const pieces = (rest + inflateRawSync(block).toString('latin1')).split(NODE_START)
    rest = index === blocks.length - 1 ? '' : pieces.pop()!
    for (const piece of pieces) {
      const entry = isFirst ? undefined : entryOf(NODE_START + piece.replace(/(?:,|\],"hits":[^{]*)$/, ''))
      isFirst = false
      if (entry !== undefined) yield entry
    }
  }
}

/** Parses one file from the output of `restic find`. Returns undefined for a socket, which restic does not restore. */
function entryOf(json: string): SnapshotEntry | undefined {
  const node = parseJson(decodeUtf8(json), nodeSchema)
  if (node === undefined) throw new Error('restic printed an invalid list of files')

  const {ctime, device_id: device, gid = 0, inode, links = 1, linktarget, mode = 0, mtime, size = 0, uid = 0} = node
  const type = TYPES.get(node.type)
  if (type === undefined) return undefined

  const special = MODE_BITS.reduce((bits, [inGo, inPosix]) => (mode & inGo ? bits | inPosix : bits), 0)
  return {
    path: encodeUtf8(node.path),
    type,
    mode: (mode & 0o777) | special,
    uid,
    gid,
    mtime: secondsOf(mtime),
    size: type === 'file' ? size : 0,
    ...(linktarget !== undefined && {link: encodeUtf8(linktarget)}),
    // Older versions of restic do not print inode numbers, so identify hard links by their timestamps and link count
    // instead.
    inode: type === 'file' && links > 1 ? `${device} ${inode ?? `${ctime} ${mtime} ${links}`}` : undefined,
  }
}

/**
 * Converts a time such as `2026-01-31T03:30:00.123456789+01:00` to seconds since 1970, as a string that keeps the
 * nanoseconds.
 */
function secondsOf(time: string): string {
  const [fraction = '.0'] = /\.\d+/.exec(time) ?? []
  const seconds = Date.parse(time.replace(fraction, '')) / 1000
  return seconds >= 0 ? seconds + fraction : (seconds + Number(fraction)).toFixed(6)
}
