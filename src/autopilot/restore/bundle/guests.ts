import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {enabledJobs} from '../../../domain/audit/coverage.js'
import {maskSavedConfig, parseSavedConfig} from '../../../domain/backup/saved-config.js'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import type {Pve} from '../../../repositories/pve.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import {passedThroughControllers} from '../../../services/device/controllers.js'
import {resolveGuest} from '../../../services/lookup/guests.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {fanOut} from '../../../services/operation/fan-out.js'
import {makesBackups} from '../../backup/catalog/audited.js'
import {newestIntact} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import {guestSelector, type ServiceSettings} from '../../core/settings/settings.js'
import {isInCluster, primaryTarget} from '../../core/settings/target.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {ClusterReads} from '../../platforms/proxmox/reads.js'
import type {BundleIndex} from './bundle-index.js'

/** The last known description of a guest, by service name. */
const BUNDLED_GUEST = new StoredValue<CachedGuest>('bundled-guest')

const READS = 4

/** The cached description of a guest. `volume` identifies the backup from which the guest's configuration was read. */
type CachedGuest = IndexedGuest & {readonly volume?: string}
type IndexedGuest = BundleIndex['guests'][number]

/**
 * Describes the backed-up guests for the recovery bundle. A guest that is missing or on an offline node keeps its last
 * known description, because it is likely to need recovery. Fails if the cluster is unreachable.
 */
export function bundledGuests(autopilot: Autopilot): ResultAsync<IndexedGuest[], Failure> {
  const {settings, signal, state} = autopilot
  const services = settings.services.filter((service) => service.backup && isInCluster(service))
  if (services.length === 0) return okAsync([])
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const {guests} = yield* pve.repository(Inventory).current({})

    async function describe(service: ServiceSettings): Promise<IndexedGuest | undefined> {
      const before = BUNDLED_GUEST.get(state, service.name)
      const guest = resolveGuest(guests, ...guestSelector(service)).unwrapOr(undefined)
      let known = before
      if (guest !== undefined) {
        const {node, status, type, vmid} = guest
        const wasRunning = status === 'unknown' ? (before?.wasRunning ?? true) : status !== 'stopped'
        known = {service: service.name, savedConfig: '', ...before, vmid, type, node, wasRunning}
      }

      if (known === undefined) return undefined

      const newest = newestIntact(autopilot, primaryTarget(settings, service))?.id
      if (newest !== undefined && newest !== known.volume) {
        const text = await pve.repository(BackupRepository).config(known.node, newest)
        if (text.isOk()) known = {...known, volume: newest, savedConfig: text.value}
      }

      if (guest !== undefined && guest.status !== 'unknown') {
        const controllers = await passedThroughControllers(pve, guest, parseSavedConfig(known.savedConfig).values)
        const excludedPaths = await pathsExcluded(pve, guest, makesBackups(autopilot, service), newest?.split(':')[0])
        known = {...known, controllers, excludedPaths}
      }

      // A restore gets the password hash and the variables from the backup instead.
      known = {...known, savedConfig: maskSavedConfig(known.savedConfig)}
      BUNDLED_GUEST.set(state, service.name, known)
      const {volume: _, ...described} = known
      return described
    }

    const results = await fanOut(
      services,
      ({name}) => name,
      async (service) => ok({guest: await describe(service)}),
      {parallel: READS, signal},
    )
    const described = results.filter((result) => result.ok).map(({value}) => value.guest)
    return ok(compact(described))
  })
}

/**
 * Returns the `exclude-path` of a container's jobs, or else of its node's /etc/vzdump.conf. A second job without any
 * saves everything.
 * @param storage one that the login may read, without which Proxmox VE shows no defaults
 */
async function pathsExcluded(pve: Pve, guest: Guest, isByAutopilot: boolean, storage?: string): Promise<string[]> {
  if (guest.type !== 'lxc') return []

  const jobs = isByAutopilot ? [] : enabledJobs(guest, {jobs: await ClusterReads.of(pve).scheduledJobs().unwrapOr([])})
  const defaults = await pve.repository(BackupRepository).defaults(guest.node, storage).unwrapOr(undefined)
  const options = jobs.length === 0 ? [undefined] : jobs.map((job) => job.options['exclude-path'])
  const byJob = options.map((option) =>
    [option ?? defaults?.excludePath ?? []]
      .flat()
      .flatMap((text) => String(text).split(/[\0\n]/))
      .filter((path) => path !== ''),
  )
  return byJob.some((paths) => paths.length === 0) ? [] : byJob.flat()
}
