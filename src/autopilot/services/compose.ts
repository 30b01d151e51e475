import {posix} from 'node:path'
import {err} from 'neverthrow'
import {projectPaths} from '../programs/compose-files.js'
import {readProject} from '../programs/compose.js'
import {optional} from '../../domain/described.js'
import {path} from '../settings/fields.js'
import type {ServiceSettings} from '../settings/settings.js'
import {fromFiles, type ServiceKind} from './kind.js'
import {fileSettings} from './paths.js'

interface ComposeProject extends ServiceSettings {
  readonly compose: string
}

const {backup_paths: _, ...settings} = fileSettings

/** A Compose project. */
export const compose: ServiceKind = {
  type: 'docker',
  description:
    'A Docker Compose project. The backup of a Docker Compose project contains the project folder, the volumes and the bind mounts. The built-in health check tests that all containers are running and none is unhealthy.',
  settings: {
    ...settings,
    compose: optional(
      path,
      'Folder or Compose file of the Docker Compose project. The service type `docker` requires the `compose` key.',
    ),
  },
  withoutFiles: 'add a second service of type generic; bind mounts and volumes are found',
  // tar would restore files elsewhere if their paths contained `..`.
  read: ({compose: place}) => ({compose: posix.resolve(String(place))}),
  missing: ({compose: place}) =>
    place === undefined
      ? [{path: ['compose'], remedy: 'add the folder of the Compose project, e.g. /srv/paperless'}]
      : [],
  checks: ({compose: place}: ComposeProject) => [{type: 'compose', path: place}],
  finder: {
    script: `if command -v docker >/dev/null; then
  docker ps --all --format 'docker {{.Label "com.docker.compose.project.working_dir"}}' | sed '/^docker *$/d' | sort -u
fi`,
    read: (folder) => ({name: folder.slice(folder.lastIndexOf('/') + 1), settings: {compose: folder}}),
  },
  async power(change, {compose: place, host}: ComposeProject, {programs}) {
    const project = await readProject({path: place, host}, programs)
    if (project.isErr()) return err(project.error)
    const {args, command} = project.value.program
    const words = change === 'start' ? ['up', '--detach', '--no-recreate'] : ['stop']
    return programs.run({command, args: [...args, ...words], host})
  },
  ...fromFiles({
    async paths({compose: place, exclude, host, name}: ComposeProject, programs) {
      const found = await projectPaths({path: place, host}, exclude, programs)
      return found.mapErr((failed) => ({...failed, message: `cannot back up ${name}: ${failed.message}`}))
    },
    allowsDirectRead: true,
    hookFolder: ({compose: place}: ComposeProject) => place,
    onlyCopies: {
      reason: 'newer files would stay in its volumes',
      hint: 'Use --to DIR, stop the project, and replace its folders',
    },
  }),
}
