import {posix} from 'node:path'
import {ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../../domain/defined.js'
import {optional} from '../../../domain/described.js'
import {path} from '../../core/settings/fields.js'
import {fileSettings} from '../files/settings.js'
import {fromFiles, type Found, type ServiceKind} from '../service-kind.js'
import {readApplication} from './application.js'
import {lateMounts} from './backup/late-mounts.js'
import {leftOutParts} from './backup/left-out.js'
import {dockerRestore} from './backup/restore.js'
import {mountUsage} from './backup/usage.js'
import {applicationPaths, linkWarnings} from './compose/files.js'
import {gapWarnings} from './compose/project-files.js'
import {containerCheck} from './container-check.js'
import {discoverApplications, hasData, type DiscoveredApplication} from './discovery.js'
import {blamePodman, IS_PODMAN} from './podman.js'
import {applicationActivity, startApplication, stopApplication} from './power/application.js'

const CONTAINER_NAME = /^[A-Za-z\d][\w.-]*$/

const {backup_paths: _listed, moved_paths: _moved, ...settings} = fileSettings

/** The service type for a Compose project, or for a container that was started with `docker run`. */
export const compose: ServiceKind = {
  type: 'docker',
  description:
    'A Docker Compose project, or a container that was started with `docker run`. The backup contains the volumes, the bind mounts and the project folder. The built-in health check tests that all containers are running and none is unhealthy.',
  settings: {
    ...settings,
    compose: optional(
      path,
      'Folder or Compose file of the Docker Compose project. The service type `docker` requires either `compose` or `container`.',
    ),
    project: optional(
      z.string().check(z.regex(/^[a-z\d][a-z\d_-]*$/)),
      'Name of the Docker Compose project, as in `docker compose -p`. Required if several projects were started from the `compose` folder. Default: the name in the labels of the containers.',
    ),
    container: optional(
      z.string().check(z.regex(CONTAINER_NAME)),
      'Name of a Docker container that was started with `docker run`. Use `container` instead of `compose`.',
    ),
    auto_pause: optional(
      z.boolean(),
      'Whether a backup may pause the containers of a `docker` service for up to 30 seconds, to copy files that keep changing. Default: `true`.',
    ),
    ignore: optional(
      z.array(z.string().check(z.regex(CONTAINER_NAME))),
      'Containers that the built-in health check of a `docker` service leaves out, by the name of their Compose service or by their own name. They may stop or crash without an alert, and are still backed up.',
    ),
    exclude_mounts: optional(
      z.array(path),
      'Host paths of bind mounts to skip in the backup of a `docker` service, such as a media library. A subfolder that has its own bind mount is still backed up. So is a mount inside the project folder. To skip those, use `exclude`.',
    ),
  },
  withoutFiles:
    'to back up other files, add a second service of type generic; bind mounts and volumes are backed up automatically',
  read: (fields) => {
    const {compose: composePath, container, project} = fields as Readonly<Record<string, string | undefined>>
    // Normalize the paths, because tar would restore files elsewhere if a path contained `..`.
    const excludedMounts = (fields['exclude_mounts'] as string[] | undefined)?.map((mount) => posix.resolve(mount))
    const autoPause = fields['auto_pause'] as boolean | undefined
    const ignoredContainers = fields['ignore'] as string[] | undefined
    return defined({
      compose: composePath && posix.resolve(composePath),
      container,
      project,
      excludedMounts,
      autoPause,
      ignoredContainers,
    })
  },
  missing: ({compose: composePath, container}) =>
    composePath === undefined && container === undefined
      ? [{path: ['compose'], remedy: 'add the folder of the Compose project, e.g. /srv/paperless, or container: NAME'}]
      : [],
  checks({compose: composePath, container, ignoredContainers: ignored, project}) {
    if (container === undefined) return [{type: 'compose', path: composePath, ...defined({ignored, project})}]
    return ignored?.includes(container) ? [] : [containerCheck(container)]
  },
  finder: {
    script: `if docker ps --quiet >/dev/null 2>&1 && ! ${IS_PODMAN}; then echo docker daemon; fi`,
    read: (_place, host, programs) =>
      discoverApplications(host, programs).map((found) => found.map((application) => toService(application))),
  },
  power: async (change, service, {programs}) =>
    (change === 'start' ? startApplication : stopApplication)(service, programs.outsideView()),
  activity: applicationActivity,
  ...fromFiles({
    paths: async (service, programs, onRedirected) =>
      new ResultAsync(readApplication(service, programs))
        .andThen((application) => applicationPaths(application, service, programs, onRedirected))
        .orElse((failed) => blamePodman(failed, service.host, programs))
        .mapErr((failed) => ({...failed, message: `cannot back up ${service.name}: ${failed.message}`})),
    async warnings(service, programs) {
      const application = await readApplication(service, programs)
      if (application.isErr()) return []

      const {containers, distrust, routes, unreadable} = application.value
      const warnings = [...(await linkWarnings(application.value, programs)), ...gapWarnings(routes)]
      if (unreadable !== undefined) {
        warnings.push(
          `the Compose files cannot be read, so the backup describes only the existing containers: ${unreadable.message}`,
        )
      } else if (distrust !== undefined && containers.length === 0) {
        warnings.push(`the backup has no bind mounts outside of the project folder: ${distrust.message}`)
      }

      return warnings
    },
    leftOut: leftOutParts,
    usage: mountUsage,
    containers: (service, programs) =>
      new ResultAsync(readApplication(service, programs)).map(({containers}) => containers.map(({id}) => id)),
    hiddenPaths: lateMounts,
    allowsDirectRead: true,
    hookFolder: ({compose: composePath}) => composePath,
    ...dockerRestore(),
  }),
}

/** Returns the service entry that `autopilot init` proposes for a discovered Docker application. */
export function toService({containers, name, settings: identity}: DiscoveredApplication): Found {
  if ('compose' in identity) return {name, settings: identity}

  const isStopped = containers.every(({status}) => status === 'exited' || status === 'created')
  const isStateless = !containers.some((container) => hasData(container))
  return {
    name,
    settings: identity,
    options: {...(isStateless && {backup: false}), ...(isStopped && {health_checks: []})},
  }
}
