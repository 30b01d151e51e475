/**
 * Makes `restic prune` reversible. An intruder could forge the repository's index to trick a prune into deleting good
 * data. So hard links to all repository files are kept until the pruned repository has been verified.
 */
import fs from 'node:fs'
import path from 'node:path'
import {randomUUID} from 'node:crypto'
import type {Arrival} from './arrivals.js'

const PREFIX = 'pruning-'
/**
 * Matches the folders that hold the data for undoing a restic prune. Only ASCII is accepted, so that an intruder cannot
 * cause errors with a folder name that is invalid UTF-8.
 */
const UNDO_FOLDER = /^pruning-[\w -]+$/
/**
 * The order in which to restore repository files. Snapshots depend on the index, and the index depends on the data.
 * Restoring dependencies first keeps the repository consistent after an interruption.
 */
const ORDER = ['data', 'index', 'snapshots'] as const
const LINK = /^(data|index|snapshots)-([\da-f]{64})$/

/**
 * Lists the undo folders of running or interrupted prunes. An undo folder holds hard links to the repository's files
 * from before the prune. `owner` identifies the process that created it.
 */
export function undoFolders(folder: string): {readonly path: string; readonly owner: string}[] {
  return fs
    .readdirSync(folder, {withFileTypes: true})
    .filter((entry) => entry.isDirectory() && UNDO_FOLDER.test(entry.name))
    .map(({name}) => ({path: path.join(folder, name), owner: name.slice(PREFIX.length)}))
}

/**
 * Creates an empty folder for hard links to a restic repository's files, so that a prune can be undone. Throws
 * filesystem errors, like all functions in this module.
 */
export function createUndoFolder(folder: string, owner: string): string {
  const undo = path.join(folder, `${PREFIX}${owner}`)
  fs.mkdirSync(undo, {mode: 0o700})
  return undo
}

export function keepLinks(folder: string, undo: string, files: readonly Arrival[]): void {
  for (const file of files) {
    const name = `${file.kind}-${file.name}`
    if (LINK.test(name) && file.path === pathOf(file.kind, file.name))
      fs.linkSync(path.join(folder, file.path), path.join(undo, name))
  }
}

/**
 * Undoes a restic prune by moving the saved hard links from the `undo` folder back into the repository. If a file
 * exists in both places, the older one wins, because an intruder could have planted the newer one.
 * @param until files uploaded after this time are skipped, in ms since 1970
 */
export function restoreLinks(folder: string, undo: string, until = Infinity): void {
  for (const name of linksIn(undo)) {
    const [, kind = '', id = ''] = LINK.exec(name) ?? []
    const [link, file] = [path.join(undo, name), path.join(folder, pathOf(kind, id))]
    const arrivedAt = fs.lstatSync(link).mtimeMs
    const present = fs.lstatSync(file, {throwIfNoEntry: false})
    if (arrivedAt > until || (present !== undefined && present.mtimeMs <= arrivedAt)) continue
    if (present !== undefined) fs.renameSync(file, path.join(undo, randomUUID()))
    fs.renameSync(link, file)
  }
}

export function removeUndoFolder(undo: string): void {
  for (const name of linksIn(undo).toReversed()) fs.rmSync(path.join(undo, name), {recursive: true})
  fs.rmSync(undo, {recursive: true})
}

function linksIn(undo: string): string[] {
  const names = fs.readdirSync(undo).filter((name) => LINK.test(name))
  return ORDER.flatMap((kind) => names.filter((name) => name.startsWith(kind)))
}

function pathOf(kind: string, id: string): string {
  return kind === 'data' ? path.join(kind, id.slice(0, 2), id) : path.join(kind, id)
}
