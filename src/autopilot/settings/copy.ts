import type {BackupSettings, CopyPlace, ServiceSettings} from './settings.js'

/** A service together with a place for copies of its backups. */
export interface CopyTarget {
  /** `photos@cloud`: the name under which copies, locks and runs are recorded. Names of services have no `@`. */
  readonly name: string
  readonly service: ServiceSettings
  readonly place: CopyPlace
}

/** Returns all copies that the settings ask for. */
export function copyTargets(
  {copies, services}: {readonly copies: readonly CopyPlace[]; readonly services: readonly ServiceSettings[]},
  isWanted: (target: CopyTarget) => boolean = () => true,
): CopyTarget[] {
  return copies
    .flatMap((place) =>
      services
        .filter((service) => service.backup && holds(place, service))
        .map((service) => ({name: `${service.name}@${place.name}`, service, place})),
    )
    .filter((target) => isWanted(target))
}

/** True if a place gets copies of a service. A Proxmox storage can hold only guests. */
function holds({backup: {repository, root}, isSynced, services}: CopyPlace, service: ServiceSettings): boolean {
  // With a storage of its own, a guest is not on the server that is synced.
  if (isSynced && service.storage !== undefined) return false
  const isGuest = service.type === 'vm' || service.type === 'lxc'
  return (services?.includes(service.name) ?? true) && (isGuest || root !== undefined || repository !== undefined)
}

/** Identifies the storage of the cluster on which a place has copies of guests; undefined if they are files or in a repository. */
export function storageKey({server, storage}: BackupSettings): string | undefined {
  return server === undefined ? storage : `${server.server}:${server.datastore}`
}
