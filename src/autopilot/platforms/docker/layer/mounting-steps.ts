import {posix} from 'node:path'
import {inSequence, prose, sentences, type Prose} from '../../../../domain/text/advice.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import type {Container} from '../compose/types.js'
import type {LayerData} from './places.js'

/**
 * Says how to move all data of a container into mounts. Recreating the container deletes its other files too, so the
 * steps begin with an archive of everything.
 */
export function mountingSteps(
  container: Pick<Container, 'id' | 'name'>,
  found: readonly LayerData[],
  host: RemoteHost | undefined,
): Prose {
  const {id, name} = container
  const run = runOnHost(host)
  const pathsOf = (all: readonly LayerData[]): string[] => [...new Set(all.map(({mountPoint}) => mountPoint))]
  const paths = pathsOf(found.filter(({isAmongPrograms}) => !isAmongPrograms))
  const misplaced = pathsOf(found.filter(({isAmongPrograms}) => isAmongPrograms))

  // The copies keep their whole paths, because /app/uploads and /srv/uploads have the same name.
  const folder = `${name}-data`
  const parentOf = (path: string): string => posix.dirname(folder + path)
  const parents = [...new Set(paths.map(parentOf))].filter((parent) => parent !== folder)
  // `docker cp` itself gives the files to its caller, even with --archive. `mkdir` refuses a folder that is in use.
  const copy = inSequence(
    run`mkdir ${folder}`,
    ...(parents.length > 0 ? [run`mkdir -p ${parents}`] : []),
    ...paths.map((path) => run`docker cp ${name}:${path} - | tar -x --numeric-owner -C ${parentOf(path)}`),
  )
  const mounts = paths.map((path) => `./${folder}${path}:${path}`)
  return sentences(
    prose`Stop the container ${name}. A new container lacks every file outside the mounts, so keep an archive of them in a private folder: ${run`docker export --output ${name}-${id.slice(0, 12)}.tar ${name}`}`,
    misplaced.length > 0 &&
      `A mount cannot keep ${misplaced.join(' and ')} without hiding the program of the next image. Set the application to store that data in a mounted folder, and move it there from the archive`,
    paths.length > 0 && prose`In the folder of the application, copy the data as root: ${copy}`,
    paths.length > 0 &&
      `Then add the ${mounts.length === 1 ? 'mount' : 'mounts'} ${mounts.join(' and ')}, and recreate the container`,
  )
}
