import type {SnapshotEntry} from '../../core/drivers/payload.js'
import {isWithin} from '../../core/programs/paths.js'
import {toText, type ByteString} from '../../core/programs/tar-format.js'
import {innermost, parentOf, upwardsFrom} from '../../platforms/files/in-place/tree.js'

/** The paths of each `restic restore` that extracts a part of a snapshot. A lost connection costs one of them. */
export type ExtractionPlan = readonly (readonly string[])[]

export const AT_ONCE: ExtractionPlan = [['/']]

/**
 * Plans one extraction for each piece, and one for everything else, such as empty folders. restic restores hard links
 * only within one run, so a snapshot with a hard link between two of them is extracted at once.
 * @param nodes all entries of the snapshot, parents first
 */
export function planExtraction(
  pieces: readonly ByteString[],
  nodes: Iterable<Pick<SnapshotEntry, 'inode' | 'path'>>,
): ExtractionPlan {
  const roots = new Set(pieces)
  const parents = new Set(pieces.flatMap((piece) => [...upwardsFrom(parentOf(piece))]))
  const pieceOfInode = new Map<string, ByteString>()
  const rest: string[] = []
  for (const {inode, path} of nodes) {
    const piece = innermost(path, roots) ?? ''
    if (piece === '' && !parents.has(path) && parents.has(parentOf(path))) rest.push(toText(path))
    if (inode === undefined) continue
    if ((pieceOfInode.get(inode) ?? piece) !== piece) return AT_ONCE

    pieceOfInode.set(inode, piece)
  }

  return [...pieces.map((piece) => [toText(piece)]), rest]
}

/** Limits a plan to some files and folders, which keep their order. */
export function narrowPlan(plan: ExtractionPlan, wanted: readonly string[]): ExtractionPlan {
  const folders = new Set(wanted)
  const overlapWith = (path: string): readonly string[] =>
    innermost(path, folders) === undefined ? wanted.filter((inner) => isWithin(inner, path)) : [path]
  return plan.map((paths) => paths.flatMap((path) => overlapWith(path))).filter((paths) => paths.length > 0)
}
