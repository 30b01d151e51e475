import {posix} from 'node:path'
import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {isWithin, query, tagged} from '../../../core/programs/paths.js'
import type {Docker} from '../backup/definitions.js'
import tracePaths from './trace-paths.sh'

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
  /** A container that can change a link on the way, but cannot write to `realPath` itself. */
  readonly intruder: string | undefined
}

const TRACE = shellScript([tracePaths])

/** Returns the writable mounts, except those of containers like Portainer or Dockge, which have root on the host already. */
export function writableMounts(containers: readonly MountingContainer[]): WritableMount[] {
  return containers
    .filter(({mounts}) => !mounts.some(({source}) => posix.basename(source) === 'docker.sock'))
    .flatMap(({mounts, name}) => mounts.map((mount) => ({...mount, name})))
    .filter(({isReadOnly, source}) => !isReadOnly && source.startsWith('/'))
}

/** Returns the route of each absolute path, in the same order. The paths need not exist. Fails like `Programs.run`. */
export function traceRoutes(
  paths: readonly string[],
  mounts: readonly WritableMount[],
  {host, programs}: Docker,
): ResultAsync<Route[], Failure> {
  if (paths.length === 0) return okAsync([])

  const traced = [...mounts.map(({source}) => source), ...paths]
  return query(TRACE, ['sh', ...traced], host, programs).map((records) => {
    const traces = traced.map((path) => {
      const own = records.splice(0, records.findIndex((record) => record.startsWith('end ')) + 1)
      return {path, steps: tagged(own, 'step'), links: tagged(own, 'link'), realPath: tagged(own, 'end')[0] ?? path}
    })
    const mountsWith = (places: readonly string[]): WritableMount[] =>
      mounts.filter((_mount, index) => places.some((place) => isWithin(place, traces[index]!.realPath)))
    // A mount whose source is itself behind such a link proves nothing about what its container may write.
    const direct = mounts.filter((_mount, index) => mountsWith(traces[index]!.links).length === 0)
    return traces.slice(mounts.length).map(({links, path, realPath, steps}) => {
      const redirecting = mountsWith(links).map(({name}) => name)
      const entitled = new Set(
        mountsWith([realPath])
          .filter((mount) => direct.includes(mount))
          .map(({name}) => name),
      )
      return {
        path,
        realPath,
        writer: mountsWith(steps)[0],
        isRedirected: redirecting.length > 0,
        intruder: redirecting.find((name) => !entitled.has(name)),
      }
    })
  })
}
