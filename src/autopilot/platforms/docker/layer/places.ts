/** Chooses the paths that the owner is told to mount or to waive. */

import {posix} from 'node:path'
import {isWithin, outermost} from '../../../core/programs/paths.js'
import {ancestorsOf, pathsToRead, type LayerChanges} from './changes.js'
import type {ContainerFile} from './files.js'

/** Matches `7`, `run-3`, `9f3c` and `aXbY`, but not `n8n` or `influxdb2`. */
const GENERATED_NAME = /(?:^|[._-])\d|\d.*\d|[a-z\d][A-Z].*[A-Z\d]|[A-Z]{2}.*[a-z]/
/** Unrelated programs write below these. */
const SHARED_FOLDER = /^\/(?:etc|home|mnt|opt|root|srv|usr|var|var\/lib)$/

/** A database, a store or a folder of files. */
export interface LayerData {
  /** Its file or folder in the container. */
  readonly path: string
  /** Such as `SQLite in /config/app.db`. */
  readonly title: string
  /** The path at which a mount would keep it, and which waives it. */
  readonly mountPoint: string
  /** Set if it is in a program's folder. A mount there would hide the program of every later image. */
  readonly isAmongPrograms?: true
}

export interface Layout {
  readonly changes: LayerChanges
  readonly mountPoints: readonly string[]
  /** The folders with a program anywhere below them. */
  readonly programFolders: ReadonlySet<string>
}

/** Gives the data its final mount points. An application may have a folder for each upload, and those share one. */
export function placed(found: readonly LayerData[], layout: Layout): LayerData[] {
  const {mountPoints, programFolders} = layout
  const all = found.map((data): LayerData => {
    const folder = lastingPath(data.mountPoint, layout)
    if (!programFolders.has(folder)) return {...data, mountPoint: folder}
    return {...data, mountPoint: lastingPath(data.path, layout), isAmongPrograms: true}
  })
  const needed = all.filter(({isAmongPrograms}) => !isAmongPrograms).map(({mountPoint}) => mountPoint)
  const shared = outermost(pathsToRead(needed, mountPoints, programFolders))
  return all.map((data) => ({
    ...data,
    mountPoint: shared.find((folder) => isWithin(data.mountPoint, folder)) ?? data.mountPoint,
  }))
}

/** Groups files by the outermost folder that could be their application's data folder. */
export function groupByFolder(all: readonly ContainerFile[], layout: Layout) {
  const isShared = (folder: string): boolean =>
    SHARED_FOLDER.test(folder) ||
    layout.programFolders.has(folder) ||
    layout.mountPoints.some((mount) => isWithin(mount, folder))
  const groups = Map.groupBy(all, ({path}) => {
    const parent = lastingPath(posix.dirname(path), layout)
    return ancestorsOf(parent).find((folder) => !isShared(folder)) ?? parent
  })
  return [...groups.values()].map((files) => {
    const first = files[0]!.path
    const folder = ancestorsOf(first).findLast((outer) => files.every(({path}) => isWithin(path, outer))) ?? '/'
    return {files, path: files.length === 1 ? first : folder, mountPoint: folder}
  })
}

/** Ends a path before the first name that the container has made up, because its next start may choose another. */
function lastingPath(path: string, {changes}: Layout): string {
  const generated = [...ancestorsOf(path), path]
    .slice(1)
    .find((part) => changes.get(part) === true && GENERATED_NAME.test(posix.basename(part)))
  return generated === undefined ? path : posix.dirname(generated)
}
