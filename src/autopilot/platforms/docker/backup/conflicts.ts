import {posix} from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {prose} from '../../../../domain/text/advice.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import type {Container} from '../compose/types.js'
import {LABEL} from '../containers.js'
import type {Docker} from './definitions.js'
import {realPaths} from './describe.js'
import type {ApplicationRecord, RecordedContainer} from './record.js'

const FOLDER_LABEL = `${LABEL}.project.working_dir`

/** Fails with `refused` if the application recorded in a backup is not the one that the config file names. */
export function checkIdentity(service: ServiceSettings, record: ApplicationRecord): Result<void, Failure> {
  const {compose, configured, containers} = record
  const refuse = (setting: string): Result<void, Failure> =>
    fail(
      'refused',
      `the backup was made with the setting "${setting}", but the config file no longer sets that for ${service.name}`,
      {
        hint: `Set "${setting}" for ${service.name} in the config file, or restore the files with --to DIR`,
      },
    )
  if (compose === undefined) {
    const isSame = containers.length === 1 && containers[0]?.name === service.container
    return isSame ? ok() : refuse(`container: ${containers[0]?.name}`)
  }

  const path = service.compose
  if (path === undefined || !(path === configured || [path, posix.dirname(path)].includes(compose.folder))) {
    return refuse(`compose: ${configured ?? compose.folder}`)
  }

  return (service.project ?? compose.name) === compose.name ? ok() : refuse(`project: ${compose.name}`)
}

/** Fails with `conflict` if a restore would stop or replace the containers of another application, or lose their data. */
export function checkNames(
  service: ServiceSettings,
  record: ApplicationRecord,
  {members, others}: {readonly members: readonly Container[]; readonly others: readonly Container[]},
  daemon: Docker,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const taken = others.find(({name}) => record.containers.some((recorded) => recorded.name === name))
    if (taken !== undefined) {
      return fail(
        'conflict',
        `the container name ${taken.name} is taken by a container that is not part of ${service.name}`,
        {
          hint: prose`Remove that container, or rename it: ${runOnHost(daemon.host)`docker rename ${taken.name} NEW_NAME`}`,
        },
      )
    }

    // Compose names a project after its folder, so two unrelated projects can easily have the same name.
    const foldersOf = (labels: unknown): string[] => {
      const folder = (Object(labels) as Record<string, unknown>)[FOLDER_LABEL]
      return typeof folder === 'string' && folder.startsWith('/') ? [folder] : []
    }

    const recorded = record.containers.flatMap(({definition}) => foldersOf(definition.config['Labels']))
    const present = members.flatMap((container) => (container.service === undefined ? [] : foldersOf(container.labels)))
    // A Compose project with the same name in a different folder is normally a conflict. Allow it if the config file
    // identifies the project by name. Portainer, for example, uses a new folder for each version of a project.
    const own = record.compose && service.project === undefined ? [record.compose.folder, ...recorded] : present
    const resolved = yield* realPaths([...own, ...present], daemon)
    const foreign = present.find((folder) => !own.some((known) => resolved.get(known) === resolved.get(folder)))
    if (foreign !== undefined) {
      return fail(
        'conflict',
        `another Compose project in the folder ${foreign} uses the name ${record.compose?.name} on this host`,
        {
          hint: prose`Remove the containers of that project with ${runOnHost(daemon.host)`docker compose down`}, or restore the files with --to DIR`,
        },
      )
    }

    const isAnonymous = (volume = ''): boolean => /^[\da-f]{64}$/.test(volume)
    const removed = members.filter(({isAutoRemoved}) => isAutoRemoved === true)
    const name = removed.find(({mounts}) => mounts.some(({volume}) => isAnonymous(volume)))?.name
    if (name === undefined) return ok()
    return fail('conflict', `${name} was started with --rm, so stopping it deletes its anonymous volumes`, {
      hint: prose`Back up the current data of those volumes if you need it, then run: ${runOnHost(daemon.host)`docker stop ${name}`}`,
    })
  })
}

/**
 * True if each container of a backup still exists. Fails with `conflict` if one has other data at a mount point of the
 * backup, because it would not see the restored data.
 */
export function canKeepContainers(
  record: ApplicationRecord,
  members: readonly Container[],
  host?: RemoteHost,
): Result<boolean, Failure> {
  for (const {mounts, name} of members) {
    const recorded = record.containers.find((container) => container.name === name)?.mounts ?? []
    for (const {destination, source, volume} of recorded) {
      const current = mounts.find((mount) => mount.destination === destination)
      if (current === undefined || posix.resolve('/', current.source) === source) continue
      if (volume !== undefined && current.volume === volume) continue

      return fail('conflict', `the container ${name} now mounts ${current.source} instead of ${source}`, {
        hint: prose`To return to the mounts of the backup, remove the container and try again: ${runOnHost(host)`docker rm --force ${name}`}`,
      })
    }
  }

  const exists = ({name}: RecordedContainer): boolean => members.some((member) => member.name === name)
  return ok(members.length > 0 && record.containers.every(exists))
}
