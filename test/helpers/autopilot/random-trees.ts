import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import * as fc from 'fast-check'

const DISPLACED = '.homelab-displaced'

/** Few names, so that changes collide. One character stands for one byte, and the last name is not UTF-8. */
const NAMES = ['a', 'b', 'db', 'db-wal', 'x.tmp', "-it's [1]*\\\n", 'caf\u00E9']

const paths = fc.array(fc.constantFrom(...NAMES), {minLength: 1, maxLength: 3}).map((names) => names.join('/'))

const change = fc.record({
  action: fc.constantFrom(
    ...([
      'write',
      'write',
      'write',
      'corrupt',
      'mkdir',
      'delete',
      'rename',
      'symlink',
      'escape',
      'link',
      'fifo',
      'chmod',
      'chown',
      'touch',
    ] as const),
  ),
  path: paths,
  /** Picks existing files for the actions that need them. */
  choice: fc.nat(1000),
})

export type Change = typeof change extends fc.Arbitrary<infer T> ? T : never

export const changes = fc.array(change, {minLength: 4, maxLength: 16})

function bytes(path: string): Buffer {
  return Buffer.from(path, 'latin1')
}

/** Returns the paths below a folder, without following links. */
function walk(folder: string): string[] {
  return fs
    .readdirSync(bytes(folder), 'latin1')
    .sort()
    .flatMap((name) => {
      const path = `${folder}/${name}`
      return fs.lstatSync(bytes(path)).isDirectory() ? [path, ...walk(path)] : [path]
    })
}

/** Removes whatever is in the way of a new file, and creates its parents. */
function clear(root: string, name: string): Buffer {
  let path = root
  for (const parent of name.split('/').slice(0, -1)) {
    path += `/${parent}`
    if (fs.lstatSync(bytes(path), {throwIfNoEntry: false})?.isDirectory() === true) continue

    remove(path)
    fs.mkdirSync(bytes(path))
  }

  remove(`${root}/${name}`)
  return bytes(`${root}/${name}`)
}

function remove(path: string): void {
  const stats = fs.lstatSync(bytes(path), {throwIfNoEntry: false})
  if (stats === undefined) return
  if (!stats.isDirectory()) return fs.unlinkSync(bytes(path))

  for (const name of fs.readdirSync(bytes(path), 'latin1')) remove(`${path}/${name}`)

  fs.rmdirSync(bytes(path))
}

/** @param outside a folder to which links may lead */
export function applyChanges(root: string, list: readonly Change[], outside: string): void {
  const spare = `${root}.spare`
  for (const {action, choice, path} of list) {
    const existing = walk(root)
    const chosen = bytes(existing[choice % existing.length] ?? root)
    const stats = fs.lstatSync(chosen)
    const isRoot = existing.length === 0
    if (action === 'write') {
      fs.writeFileSync(clear(root, path), choice % 10 === 0 ? '' : `text ${choice}`)
    } else if (action === 'mkdir') {
      fs.mkdirSync(clear(root, path))
    } else if (action === 'symlink') {
      fs.symlinkSync(`target ${choice % 3}`, clear(root, path))
    } else if (action === 'touch') {
      fs.lutimesSync(chosen, 1, 1e9 + choice / 8)
    } else if (action === 'chown' && process.getuid?.() === 0) {
      fs.lchownSync(chosen, choice, choice + 1)
    } else if (action === 'chmod' && !stats.isSymbolicLink()) {
      fs.chmodSync(chosen, 0o700 | ((choice * 67) & 0o3077))
    } else if (action === 'corrupt' && stats.isFile()) {
      keepSizeAndTime(chosen, stats.size, spare)
    } else if (action === 'delete' && !isRoot) {
      remove(chosen.toString('latin1'))
    } else if (action === 'escape' && !isRoot) {
      fs.symlinkSync(outside, clear(root, chosen.toString('latin1').slice(root.length + 1)))
    } else if (action === 'rename' && !isRoot) {
      fs.renameSync(chosen, spare)
    } else if (action === 'link' && stats.isFile()) {
      fs.linkSync(chosen, spare)
    } else if (action === 'fifo') {
      execFileSync('mkfifo', [spare])
    }

    if (fs.lstatSync(spare, {throwIfNoEntry: false}) !== undefined) fs.renameSync(spare, clear(root, path))
  }
}

/** Changes only the contents of a file, which a comparison of sizes and times would miss. */
function keepSizeAndTime(file: Buffer, size: number, spare: string): void {
  fs.linkSync(file, spare)
  execFileSync('sh', [
    '-ec',
    'touch -r "$0" "$0.time"; head -c "$1" /dev/zero >"$0"; touch -r "$0.time" "$0"; rm "$0" "$0.time"',
    spare,
    String(size),
  ])
}

/** Describes each path of a tree with everything that a restore has to bring back. */
export function describeTree(root: string): Map<string, string> {
  const firstNames = new Map<bigint, string>()
  const entries = [root, ...walk(root)].map((path): [string, string] => {
    const stats = fs.lstatSync(bytes(path), {bigint: true})
    const name = path.slice(root.length)
    if (!firstNames.has(stats.ino)) firstNames.set(stats.ino, name)

    const {gid, mode, mtimeNs, uid} = stats
    return [
      name,
      JSON.stringify([contentOf(path), mode.toString(8), `${uid}:${gid}`, `${mtimeNs}`, firstNames.get(stats.ino)]),
    ]
  })
  return new Map(entries)
}

function contentOf(path: string): string {
  const stats = fs.lstatSync(bytes(path))
  if (stats.isSymbolicLink()) return `link to ${fs.readlinkSync(bytes(path), 'latin1')}`
  return stats.isFile() ? `file with ${fs.readFileSync(bytes(path), 'latin1')}` : `type ${stats.mode >> 12}`
}

/** Returns `PATH: CONTENTS` for everything in a tree except directories. */
export function contentsOf(root: string): string[] {
  const files = fs.existsSync(root) ? walk(root).filter((path) => !fs.lstatSync(bytes(path)).isDirectory()) : []
  return files.map((path) => `${path.slice(root.length)}: ${contentOf(path)}`)
}

/** Like `contentsOf`, for all files that restores have moved from the folder `name` in `parent`. */
export function displacedContents(parent: string, name: string): string[] {
  const store = `${parent}/${DISPLACED}`
  return (fs.existsSync(store) ? fs.readdirSync(store) : []).flatMap((id) => contentsOf(`${store}/${id}/${name}`))
}
