/** Collects the input of the rule in `backup/catalog/survival.ts`. */

import type {AuditFacts} from '../../../domain/audit/facts.js'
import type {GuestPart} from '../../../domain/audit/parts.js'
import {storagesInUse} from '../../../domain/audit/survival.js'
import {compact} from '../../../domain/compact.js'
import {guestNameOrId, type Guest} from '../../../domain/guest.js'
import {withLookups} from '../../backup/audit/lookups.js'
import {isGuest} from '../../backup/audit/scope.js'
import {folderSeenBy, selectsFolder} from '../../backup/audit/waivers.js'
import {isIgnorableAudit} from '../../backup/catalog/findings.js'
import type {LocatedReplica, ServicePlacement} from '../../backup/catalog/survival.js'
import {fileWithService} from '../../config/save.js'
import type {Autopilot} from '../../core/autopilot.js'
import {serviceHost} from '../../core/settings/location.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {pinnedSetting} from '../../core/settings/storage-setting.js'
import {destinationsOf, isInCluster, primaryTarget} from '../../core/settings/target.js'
import {withoutTestGuests} from '../../platforms/proxmox/test-guests.js'
import {printedPasswords} from '../kit/printed.js'
import {currentPaths, fileParts, holdsPath} from './file-parts.js'
import {guestParts} from './guest-parts.js'
import {readHostMounts, serversBelow, type HostMounts} from './host-mounts.js'
import {Locations, serverOfFiles} from './locations.js'
import {withNodeViews} from './node-views.js'
import {Candidates, type BackupCandidate} from './replicas.js'

const UNKNOWN_DISKS = "cannot tell where the guest's disks are stored; check that its node is online"
const NEVER_SAVED = {
  reason: 'it has no backup',
  hint: 'Back it up with a job or as a service. If it needs no backup, use "guests: all", and list it under except',
}

/** Looks up the names of all hosts and servers. With `mounts`, that includes the servers of the hosts' shares. */
export async function locateHosts(
  autopilot: Autopilot,
  facts: AuditFacts,
  mounts: HostMounts = new Map(),
): Promise<Locations> {
  const {settings} = autopilot
  const hosts = [
    ...settings.services.map((service) => serviceHost(service)),
    ...destinationsOf(settings).flatMap(({backup}) => [serverOfFiles(backup), backup.server?.server]),
    ...[...mounts.values()].flatMap((tables) => serversBelow('/', tables)),
    ...[...(facts.nodeViews?.values() ?? [])].flatMap(({folders}) =>
      [...folders.values()].flatMap(({servers}) => servers),
    ),
  ]
  return new Locations(autopilot, await withLookups(autopilot, facts, compact(hosts)), mounts)
}

/**
 * Returns the guests outside the config file, as services without backups. Templates are left out, because a backup of
 * a linked clone is complete. So are test guests and restored copies that are not in use.
 */
export async function unlistedServices(autopilot: Autopilot, {audited}: AuditFacts): Promise<ServiceSettings[]> {
  const {restoreTests, services} = autopilot.settings
  const unlisted = audited
    .map(({guest}) => guest)
    .filter((guest) => !guest.template && !services.some((service) => isGuest(service, guest)))
  const pve = unlisted.length === 0 ? undefined : (await autopilot.cluster()).unwrapOr(undefined)
  const inUse =
    pve === undefined ? unlisted : await withoutTestGuests(pve, unlisted, restoreTests.vmids, [], () => true)
  return inUse.map((guest) => ({
    name: guestNameOrId(guest),
    type: guest.type === 'qemu' ? 'vm' : 'lxc',
    vmid: guest.vmid,
    backup: false,
    paths: [],
    exclude: [],
  }))
}

interface Options {
  /** True to count on the backups that the schedule and the jobs will make. */
  readonly withPlanned?: boolean
}

/** Finds the parts and backups of services. Never fails: what cannot be read is marked as uncertain. */
export async function readPlacements(
  autopilot: Autopilot,
  services: readonly ServiceSettings[],
  facts: AuditFacts,
  {withPlanned = false}: Options = {},
): Promise<{readonly locations: Locations; readonly placements: ServicePlacement[]}> {
  const {installation, settings} = autopilot
  const outside = services.filter((service) => !isInCluster(service))
  const mounts = await readHostMounts(autopilot, compact(outside.map(({host}) => host)))
  const locations = await locateHosts(autopilot, await withNodeViews(autopilot, facts), mounts)
  const ignore = (await installation.auditIgnore?.()) ?? []

  // Any service on a node or in a guest may back up a mount of that guest.
  const others = settings.services.filter((other) => !isInCluster(other))
  const inCluster = others.filter(
    (other) => locations.nodeOf(other) !== undefined || locations.hostGuestsOf(other).length > 0,
  )
  const finder = new Candidates(autopilot, locations, await printedPasswords(autopilot))
  const found = new Map<string, BackupCandidate[]>()
  for (const service of new Set([...services, ...inCluster])) {
    const candidates = await finder.of(service)
    const planned = withPlanned ? plannedCandidates(autopilot, service, candidates, locations) : []
    found.set(keyOf(service), [...candidates, ...planned])
  }

  function backupsOfMount(part: GuestPart, guest: Guest): LocatedReplica[] {
    return inCluster.flatMap((other) => {
      const folder = folderSeenBy(other, part, guest, locations.facts)
      if (folder === undefined) return []

      const holds = (candidate: BackupCandidate): boolean =>
        selectsFolder(other, candidate.backup.components, folder) && holdsPath(candidate, folder)
      return found
        .get(keyOf(other))!
        .filter(holds)
        .map(({replica}) => replica)
    })
  }

  const findings = autopilot.catalog.openFindings().filter((finding) => isIgnorableAudit(finding))
  const hasEntry = ({name}: ServiceSettings): boolean =>
    settings.guests === undefined || fileWithService(settings.file, name) !== undefined

  async function placementOf(service: ServiceSettings): Promise<ServicePlacement> {
    const candidates = found.get(keyOf(service))!
    const known = {
      service: service.name,
      replicas: candidates.map(({replica}) => replica),
      ...(!settings.services.some((listed) => keyOf(listed) === keyOf(service)) && {isUnlisted: true as const}),
    }
    if (service.isGone) return {...known, parts: [{name: service.name, replicas: known.replicas}]}
    if (!isInCluster(service)) {
      return {...known, parts: fileParts(service, await currentPaths(autopilot, service), candidates, locations)}
    }

    const subject = locations.guestOf(service)
    if (subject === undefined) return {...known, parts: [], uncertainty: UNKNOWN_DISKS}

    const parts = guestParts(service, subject, candidates, {locations, ignore, findings, hasEntry, backupsOfMount})
    const isExcepted = !service.backup && settings.guests?.isLeftOut(subject.guest) === true
    if (isExcepted) return {...known, parts: parts.map((part) => ({...part, isWaived: true}))}

    const isForgotten = !service.backup && candidates.length === 0
    return {
      ...known,
      parts: isForgotten ? parts.map((part) => ({...part, omission: NEVER_SAVED})) : parts,
      ...(subject.config === undefined && {uncertainty: UNKNOWN_DISKS}),
    }
  }

  const placements: ServicePlacement[] = []
  for (const service of services) placements.push(await placementOf(service))

  return {locations, placements}
}

/** A guest outside the config file can have the name of a service. */
function keyOf({name, vmid}: ServiceSettings): string {
  return `${name} ${vmid}`
}

/** Stand-ins for the first backup at the primary destination, and for those of the guest's jobs. */
function plannedCandidates(
  {settings, timing}: Autopilot,
  service: ServiceSettings,
  existing: readonly BackupCandidate[],
  locations: Locations,
): BackupCandidate[] {
  const {destination} = primaryTarget(settings, service)
  const subject = locations.guestOf(service)
  const node = subject?.guest.node
  const ofJobs = subject === undefined ? [] : storagesInUse(subject, locations.facts)
  const places = ofJobs.map((storage) => locations.ofStorage({storage, node}))

  const fallback = ofJobs.length === 0 ? settings.backup.fallbackStorage : undefined
  const storage = pinnedSetting(settings.backup, service)?.storage ?? fallback
  if (existing.length === 0) {
    if (!isInCluster(service)) places.push(locations.ofDestination(destination))
    else if (storage !== undefined) places.push(locations.ofDestination(destination, {storage, node}))
  }

  const time = timing.now()
  const backup = {id: '', run: '', service: service.name, sizeBytes: 0, state: 'ok' as const, time}
  return places.map((location) => ({replica: {destination: destination.name, time, location}, backup, gaps: new Map()}))
}
