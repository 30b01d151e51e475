import fs from 'node:fs'
import {err, ok, okAsync, Result, ResultAsync, safeTry} from 'neverthrow'
import {fail, failure} from '../../../domain/failure.js'
import type {Async, Sink} from '../../catalog/payload.js'
import {isWithin} from '../../programs/compose-project.js'
import type {Programs} from '../../programs/program.js'
import {sha256Of, type Chunks} from '../../programs/streams.js'
import {exactly, listTar} from '../../programs/tar.js'
import {parentsOf} from '../../sources/restore-part.js'
import {foreignFile} from '../../sources/unpack.js'
import type {Node} from './file-list.js'
import type {Restic} from './restic.js'

/** How many files one restic command names. */
const MAX_NAMES = 2000
/** Replaces the bytes of a file name that are not UTF-8. */
const INVALID = /\uFFFD+/g

/** A snapshot of individual files. */
interface Tree {
  readonly service: string
  readonly id: string
  /** The file or directory to restore; `/` for all of them. */
  readonly path: string
  readonly restic: Restic
  readonly programs: Programs
  list(onNode: (node: Node) => void): Async<unknown>
  /** Reads a directory as a tar archive, and a regular file as it is. */
  read(sink: Sink): Async<void>
}

interface Plan {
  readonly roots: readonly string[]
  /** The directory that restic restores into. restic does not touch the directories above it. */
  readonly base: string
  /** The regular files, in the order in which restic restores them. */
  readonly files: string[]
  /** Symbolic links, FIFOs and devices. */
  readonly special: Node[]
  /** The directories above the roots, from `base` downwards. */
  readonly ancestors: string[]
  /** The targets of the snapshot's symbolic links. */
  readonly linkTargets: Map<string, string>
  /** The snapshot's SHA-256 for each file that is a hard link now. */
  readonly checksums: Map<string, string>
}

/** Returns the option that restores holes, if restic has it. */
export function sparseOption(restic: Restic): Async<string[]> {
  return ResultAsync.fromSafePromise(restic.isAtLeast(15)).map((isSupported) => (isSupported ? ['--sparse'] : []))
}

/** Returns the option that limits a restore to one file or directory, given by its absolute path. */
export function includeOption(path: string): string[] {
  return path === '/' ? [] : [`--include=${exactly(path)}`]
}

/**
 * Reads a snapshot without changing anything, and returns the step that overwrites the original files. Fails with `refused` if
 * restic would write outside of `roots`.
 */
export function prepareOverwrite(roots: readonly string[], tree: Tree): Async<() => Async<void>> {
  return safeTry(async function* () {
    const plan = yield* planRestore(roots, tree)
    // restic would overwrite a file before it notices that the file's data is damaged.
    if (!plan.special.some(({path}) => path === tree.path)) yield* tree.read((bytes) => readData(bytes, plan, tree))
    return ok(() => overwrite(plan, tree))
  })
}

async function readData(bytes: Chunks, {checksums, files, linkTargets}: Plan, tree: Tree): Promise<void> {
  if (files[0] === tree.path) {
    checksums.set(tree.path, await sha256Of(bytes))
    return
  }

  await listTar(bytes, ({link, path, sha256, type}) => {
    if (type === 'symlink' && link !== undefined) linkTargets.set(path, link)
    if (sha256 !== undefined && (statsOf(path)?.nlink ?? 0) > 1) checksums.set(path, sha256)
  })
}

function planRestore(roots: readonly string[], tree: Tree): Async<Plan> {
  return safeTry(async function* () {
    const parents = parentsOf(tree.path)
    // Starting at an existing parent keeps restic from resetting the ACLs and times of all parents.
    const canStartBelowRoot = await tree.restic.isAtLeast(17)
    const base = (canStartBelowRoot ? parents.findLast((folder) => statsOf(folder) !== undefined) : undefined) ?? '/'
    const ancestors = parents.filter((folder) => isWithin(folder, base))
    const plan: Plan = {roots, base, files: [], special: [], ancestors, linkTargets: new Map(), checksums: new Map()}
    let nodes = 0
    const currentLinks = new Set(yield* findOnDisk(roots, 'l', tree))
    let outside: string | undefined
    let newLink: string | undefined
    yield* tree.list((node) => {
      const {path, type} = node
      nodes++
      const isInside = roots.some((root) => isWithin(path, root))
      if (!isInside && type === 'dir' && roots.some((root) => isWithin(root, path))) plan.ancestors.push(path)
      else if (!isInside) outside ??= path
      if (type !== 'symlink' && currentLinks.has(comparable(path))) newLink ??= path
      if (type === 'file') plan.files.push(path)
      else if (type !== 'dir' && type !== 'socket') plan.special.push(node)
    })

    if (nodes === 0) return fail('not-found', `the backup has no ${tree.path}`)
    // Anyone who can write to the repository could have added such a file.
    if (outside !== undefined) return err(foreignFile(outside, tree.service))

    const linkAbove = plan.ancestors.find((folder) => statsOf(folder)?.isSymbolicLink())
    if (linkAbove !== undefined && (await tree.restic.isAtLeast(17))) {
      return fail('refused', `${linkAbove} is a symbolic link, which restic would replace with a folder`, {
        hint: 'Restore to another folder with --to DIR. For later backups, use the real path in the config file',
      })
    }

    if (newLink === undefined) return ok(plan)
    const message = `${newLink} was not a symbolic link when it was backed up, and restic would write to its target`
    return fail('refused', message, {hint: 'Remove the link first, or restore to another folder with --to DIR'})
  })
}

/**
 * Older versions of restic cannot replace links, FIFOs and devices, so these are removed first. Unchanged symbolic links are
 * skipped instead, because restic itself may need them, as with /etc/resolv.conf.
 */
function overwrite(plan: Plan, tree: Tree): Async<void> {
  return safeTry(async function* () {
    const {id, restic} = tree
    const storesRawTargets = await restic.isAtLeast(17)
    const unchanged = plan.special
      .filter((node) => isUnchangedLink(node, plan.linkTargets.get(node.path), storesRawTargets))
      .map(({path}) => path)
    const kept = new Set(unchanged.toSorted((a, b) => a.length - b.length).slice(0, MAX_NAMES))
    const obstacles = [...plan.special.map(({path}) => path), ...(await obstructingHardLinks(plan))]
    // If a file cannot be removed, restic reports it.
    for (const file of obstacles) if (!kept.has(file)) await fs.promises.unlink(file).catch(() => {})

    const ancestors = plan.ancestors.map((folder) => ({folder, before: statsOf(folder, fs.statSync)}))
    const {base} = plan
    const snapshot = base === '/' ? id : `${id}:${base}`
    const restore = ['restore', snapshot, '--target', base, ...(yield* sparseOption(restic))]
    const included = includeOption(belowBase(tree.path, plan))
    // restic does not accept --exclude together with --include.
    const skip = included.length === 0 ? '--exclude=' : '--include=!'
    const restored = await restic
      .run([...restore, ...included, ...[...kept].map((link) => skip + exactly(belowBase(link, plan)))])
      .andThen(() => restoreMissing(plan, tree, restore))
    // restic gives the directories above the roots the owner and mode that they had in the snapshot.
    const reset = Result.combine(ancestors.map(({before, folder}) => resetAttributes(folder, before)))
    return restored.andThen(() => reset).map(() => undefined)
  })
}

function belowBase(file: string, {base}: Plan): string {
  return base === '/' ? file : file.slice(base.length)
}

/**
 * Returns the hard links to remove, because writing to one would change the file under its other names too. An unchanged file keeps
 * its first name, so that it needs no extra space and stays linked to files outside of the service.
 */
async function obstructingHardLinks({checksums, files}: Plan): Promise<string[]> {
  const obstructing: string[] = []
  const inodes = new Set<string>()
  for (const file of files) {
    const stats = statsOf(file)
    if (stats?.isFile() !== true || stats.nlink === 1) continue
    const inode = `${stats.dev} ${stats.ino}`
    const checksum = inodes.has(inode) ? undefined : await sha256Of(fs.createReadStream(file)).catch(() => undefined)
    if (checksum === undefined || checksum !== checksums.get(file)) obstructing.push(file)
    inodes.add(inode)
  }

  return obstructing
}

/** restic 0.14 silently deletes a file that is in the way of a hard link, and does not create the link. */
function restoreMissing(plan: Plan, tree: Tree, restore: readonly string[]): Async<void> {
  return safeTry(async function* () {
    const missing = yield* missingFiles(plan, tree)
    if (missing.length === 0) return ok()
    for (let start = 0; start < missing.length; start += MAX_NAMES) {
      const patterns = missing
        .slice(start, start + MAX_NAMES)
        .map((file) => exactly(belowBase(file, plan)).replaceAll(INVALID, '*'))
      yield* tree.restic.run([...restore, ...patterns.map((pattern) => `--include=${pattern}`)])
    }

    const [lost] = yield* missingFiles(plan, tree)
    if (lost === undefined) return ok()
    return fail('task-failed', `restic has not restored ${lost}`, {hint: 'Restore to another folder with --to DIR'})
  })
}

/** Returns the snapshot's files that do not exist. Names that are not UTF-8 cannot be looked up, so they are counted. */
function missingFiles({files, roots}: Plan, tree: Tree): Async<string[]> {
  const onDisk = files.some((file) => isInvalid(file)) ? findOnDisk(roots, 'f', tree) : okAsync([])
  return onDisk.map((names) => {
    const counts = new Map<string, number>()
    for (const name of names) if (isInvalid(name)) counts.set(name, (counts.get(name) ?? 0) + 1)
    return files.filter((file) => {
      if (!isInvalid(file)) return statsOf(file) === undefined
      const count = counts.get(comparable(file)) ?? 0
      counts.set(comparable(file), count - 1)
      return count <= 0
    })
  })
}

/** Lists the existing files or symbolic links below the roots, as `comparable` names. */
function findOnDisk(roots: readonly string[], type: 'f' | 'l', {programs}: Tree): Async<string[]> {
  const existing = roots.filter((root) => statsOf(root) !== undefined)
  if (existing.length === 0) return okAsync([])
  const found = new ResultAsync(programs.run({command: 'find', args: [...existing, '-type', type, '-print0']}))
  return found.map((names) => names.split('\0').map((name) => comparable(name)))
}

/** @param storesRawTargets restic can restore targets that are not UTF-8, which cannot be compared here */
function isUnchangedLink(
  {gid = 0, path, uid = 0}: Node,
  target: string | undefined,
  storesRawTargets: boolean,
): boolean {
  if (target === undefined || (storesRawTargets && isInvalid(target))) return false
  const stats = statsOf(path)
  if (stats?.isSymbolicLink() !== true || stats.uid !== uid || stats.gid !== gid) return false
  return Result.fromThrowable(() => fs.readlinkSync(path))().unwrapOr(undefined) === target
}

const resetAttributes = Result.fromThrowable(
  (folder: string, before: fs.Stats | undefined): void => {
    const now = statsOf(folder, fs.statSync)
    if (before === undefined || now === undefined) return
    if (now.uid !== before.uid || now.gid !== before.gid) fs.chownSync(folder, before.uid, before.gid)
    if (now.mode !== before.mode) fs.chmodSync(folder, before.mode)
  },
  (error) => failure('task-failed', `cannot reset the owner and mode of a parent folder: ${(error as Error).message}`),
)

/** Also returns undefined if a parent directory has become a file, or is not readable. */
function statsOf(file: string, stat: (file: string) => fs.Stats = fs.lstatSync): fs.Stats | undefined {
  try {
    return stat(file)
  } catch {
    return undefined
  }
}

/** Collapses runs of replacement characters, because programs print different numbers of them. */
function comparable(name: string): string {
  return name.replaceAll(INVALID, '\uFFFD')
}

function isInvalid(name: string): boolean {
  return name.includes('\uFFFD')
}
