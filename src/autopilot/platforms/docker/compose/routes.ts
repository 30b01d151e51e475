import {posix} from 'node:path'
import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {isWithin, query, tagged} from '../../../core/programs/paths.js'
import type {Docker} from '../backup/definitions.js'
import traceScript from './trace-paths.sh'

export interface MountingContainer {
  readonly name: string
  readonly mounts: readonly {readonly source: string; readonly isReadOnly: boolean}[]
}

/** A path of the host, and the name of a container that can write to it. */
export interface WritableMount {
  readonly name: string
  readonly source: string
}

/** Where a path leads, and whether a container has a say in that. */
export interface Route {
  readonly path: string
  readonly realPath: string
  /** A mount that holds the file, or a folder or link on the way to it. */
  readonly writer: WritableMount | undefined
  /** True if a link on the way is inside a writable mount, so a container may have chosen `realPath`. */
  readonly isRedirected: boolean
  /** Set for a Compose file if some of the files that it names are unknown. They could be in `mount`. */
  readonly gap?: {readonly reason: string; readonly mount: WritableMount | undefined}
}

/** The way from a path to its real path. */
export interface Trace {
  readonly path: string
  readonly realPath: string
  /** Each name on the way, with its parent folder resolved. */
  readonly steps: readonly string[]
  /** The steps that are links. `location` is the real path that `path` would have if that link were a folder. */
  readonly links: readonly {readonly link: string; readonly location: string}[]
  /** True if the path exists, and has no `links`. */
  readonly isPlain: boolean
}

const TRACE = shellScript([traceScript])

/** Returns the writable mounts, except those of containers like Portainer or Dockge, which have root on the host already. */
export function writableMounts(containers: readonly MountingContainer[]): WritableMount[] {
  return containers
    .filter(({mounts}) => !mounts.some(({source}) => posix.basename(source) === 'docker.sock'))
    .flatMap(({mounts, name}) => mounts.map((mount) => ({...mount, name})))
    .filter(({isReadOnly, source}) => !isReadOnly && source.startsWith('/'))
}

/** Resolves absolute paths, which need not exist, and keeps their order. Fails like `Programs.run`. */
export function tracePaths(paths: readonly string[], {host, programs}: Docker): ResultAsync<Trace[], Failure> {
  if (paths.length === 0) return okAsync([])

  return query(TRACE, ['sh', ...paths], host, programs).map((records) =>
    paths.map((path) => {
      const own = records.splice(0, records.findIndex((record) => record.startsWith('end ')) + 1)
      const rests = tagged(own, 'rest')
      const links = tagged(own, 'link').map((link, index) => ({
        link,
        location: posix.resolve(`${link}/${rests[index]}`),
      }))
      const isPlain = own.includes('plain')
      return {path, links, isPlain, steps: tagged(own, 'step'), realPath: tagged(own, 'end')[0] ?? path}
    }),
  )
}

/** Returns the route of each absolute path, in the same order. The paths need not exist. Fails like `Programs.run`. */
export function traceRoutes(
  paths: readonly string[],
  mounts: readonly WritableMount[],
  daemon: Docker,
): ResultAsync<Route[], Failure> {
  if (paths.length === 0) return okAsync([])

  return tracePaths([...mounts.map(({source}) => source), ...paths], daemon).map((traces) => {
    const mountWith = (places: readonly string[]): WritableMount | undefined =>
      mounts.find((_mount, index) => places.some((place) => isWithin(place, traces[index]!.realPath)))
    return traces.slice(mounts.length).map(({links, path, realPath, steps}) => ({
      path,
      realPath,
      writer: mountWith(steps),
      isRedirected: mountWith(links.map(({link}) => link)) !== undefined,
    }))
  })
}
