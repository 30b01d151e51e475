import {isDeepStrictEqual} from 'node:util'
import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {parseSavedConfig} from '../../../domain/backup/saved-config.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {splitList} from '../../../domain/resource/settings.js'
import {isTestGuest} from '../../../domain/restore-test/test-guest.js'
import {prose, runOn} from '../../../domain/text/advice.js'
import type {Pve} from '../../../repositories/pve.js'
import {restoreRoute, rootObstacle} from '../../../services/backup/restore-route.js'
import type {NodeShell} from '../../../services/node/node-shell.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {nodeShell} from '../../platforms/proxmox/volume-files.js'
import type {Bundle} from '../bundle/bundle.js'
import {planCluster} from './cluster-plan.js'
import {readSaved, type SavedResource} from './cluster/saved.js'
import type {ClusterPlan, GuestPlan, Note} from './cluster/types.js'
import {FOLDER_PREFIX} from './moves.js'
import type {PlannedService, RecoveryPlan, RecoveryRequest} from './types.js'
import {unsavedParts} from './unsaved.js'

interface Wanted {
  readonly name: string
  readonly backup?: Backup | undefined
}

/**
 * Plans the recovery of the cluster and of the guests among these services. Guests that cannot be restored through the
 * API or over SSH are marked as blocked. Fails if the cluster cannot be reached. Also returns the failures of
 * `planCluster`.
 */
export function planWithGuests(
  autopilot: Autopilot,
  bundle: Bundle,
  services: readonly Wanted[],
  {map, overcommit}: Pick<RecoveryRequest, 'map' | 'overcommit'>,
): ResultAsync<ClusterPlan, Failure> {
  const candidates = bundle.guests.map((bundled) => {
    const {discovery, node, savedConfig, service, type, vmid} = bundled
    const found = services.find(({name}) => name === service)
    if (found === undefined) return undefined

    const staysStopped = discovery?.doubt !== undefined
    const {notBackedUp} = autopilot.settings.services.find(({name}) => name === service) ?? {}
    const unsaved = unsavedParts(bundled, {auditIgnore: bundle.auditIgnore, notBackedUp})
    return {
      service,
      backup: found.backup,
      saved: {vmid, type, node, savedConfig, staysStopped, unsaved, backup: found.backup},
    }
  })
  const wanted = compact(candidates)

  const ssh = cachedShell(nodeShell(autopilot))
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const names = map.filter((entry) => !entry.startsWith(FOLDER_PREFIX))
    const request = {exportFiles: bundle.exportFiles, guests: wanted.map(({saved}) => saved), map: names}
    const cluster = yield* planCluster(pve, {...request, overcommit, ssh})
    const guests: GuestPlan[] = []
    for (const guest of cluster.guests) {
      const {backup, saved, service: subject} = wanted.find((other) => other.saved.vmid === guest.vmid)!
      if (guest.state === 'blocked') {
        guests.push(guest)
        continue
      }

      // Check that the guest could be restored even if it still exists. A recovery rehearsal needs this answer, because
      // it pretends that all guests are lost.
      const route =
        guest.state === 'exists'
          ? yield* restoreRoute(pve, saved.type, saved.savedConfig, guest.node, ssh, {...guest, needsInitOptions: true})
          : undefined
      const uploadObstacle = () => (backup?.volume === undefined ? undefined : sshObstacle(pve, guest.node, ssh))
      const obstacle = route?.via === 'refused' ? route.failure : await uploadObstacle()
      const reason = obstacle && {subject, message: obstacle.message, ...defined({hint: obstacle.hint})}
      guests.push(
        reason === undefined ? guest : {...guest, reason, ...(guest.state === 'restore' && {state: 'blocked'})},
      )
    }

    const unchecked = wanted
      .filter(({saved}) => saved.savedConfig === '')
      .map(({service}) => ({
        subject: service,
        message:
          'cannot check the storages and devices of this guest in advance: its settings are not in the recovery bundle (config backup)',
      }))
    return ok({...cluster, guests, warnings: [...cluster.warnings, ...unchecked]})
  })
}

interface Placing {
  readonly autopilot: Autopilot
  readonly bundle: Bundle
  readonly plan: RecoveryPlan
  readonly planned: PlannedService
}

/**
 * Updates the plan for restoring a guest to match the configuration in the chosen backup. The original plan was based
 * on the newest backup, which may differ. Fails with `refused` if the guest cannot be restored.
 * @param notes receives any new notes for the user
 */
export function placeArchivedGuest(
  placing: Placing,
  savedConfig: string,
  notes: Note[],
): ResultAsync<GuestPlan, Failure> {
  const {autopilot, bundle, plan, planned} = placing
  const {name} = planned
  const first = planned.guest!
  const bundled = bundle.guests.find(({service}) => service === name)?.savedConfig ?? ''
  if (isDeepStrictEqual(parseSavedConfig(bundled).values, parseSavedConfig(savedConfig).values)) return okAsync(first)

  const guests = bundle.guests.map((guest) => (guest.service === name ? {...guest, savedConfig} : guest))
  const services = plan.services.filter(({guest}) => guest !== undefined)
  return planWithGuests(autopilot, {...bundle, guests}, services, plan.request).andThen((cluster) => {
    const placed = cluster.guests.find(({vmid}) => vmid === first.vmid)!
    if (placed.reason !== undefined) {
      return fail('refused', String(placed.reason.message), defined({hint: placed.reason.hint}))
    }

    const renamed = [...Object.entries(placed.storages), ...Object.entries(placed.bridges)]
    for (const [from, to] of renamed) {
      const isKnown = from === to || plan.mapping.some((mapped) => mapped.from === from && mapped.to === to)
      if (!isKnown) notes.push({subject: name, message: `uses ${to} instead of ${from}`, kind: 'warning'})
    }

    notes.push(...cluster.manual.filter(({subject}) => subject.endsWith(`(${first.vmid})`)))
    return ok(placed)
  })
}

/** Returns a note for each guest that appears in the saved cluster configuration but was never backed up. */
export function guestsWithoutBackups({
  deployment,
  exportFiles,
  guests,
}: Pick<Bundle, 'deployment' | 'exportFiles' | 'guests'>): Note[] {
  const known = new Set([deployment?.vmid, ...guests.map(({vmid}) => vmid)].map(String))
  const exported = readSaved(exportFiles).unwrapOr(undefined)?.saved ?? []
  return exported
    .filter(({id, kind}) => (kind === 'vm' || kind === 'lxc') && !known.has(id))
    .filter((guest) => !isLeftoverTest(guest))
    .map(({id, kind, settings}) => {
      const name = settings['name'] ?? settings['hostname']
      return {
        subject: `${kind} ${name === undefined ? id : `${String(name)} (${id})`}`,
        message: 'the guest was never backed up',
        kind: 'warning',
      }
    })
}

function isLeftoverTest({id, kind, settings}: SavedResource): boolean {
  const type = kind === 'vm' ? 'qemu' : 'lxc'
  return isTestGuest({vmid: Number(id), type, tags: splitList(settings['tags'])}, settings)
}

/** Returns why a guest's backup from a folder or restic repository cannot be uploaded to a node, if it cannot. */
export async function sshObstacle(pve: Pve, node: string, ssh: NodeShell): Promise<Omit<Note, 'subject'> | undefined> {
  const obstacle = await rootObstacle(pve, node, ssh)
  if (obstacle === undefined) return undefined
  return {
    message: `cannot send the backup to ${node}: ${obstacle.reason}`,
    hint: prose`A guest comes back from a copy only over SSH. Allow SSH as root to ${node}: ${runOn('this-computer')`ssh-copy-id root@ADDRESS`}`,
  }
}

/** Caches the results of SSH commands, because each connection to an unreachable node waits for its timeout. */
function cachedShell(ssh: NodeShell): NodeShell {
  const answers = new Map<string, ReturnType<NodeShell>>()
  return (node, words) => {
    const key = JSON.stringify([node, words])
    const answer = answers.get(key) ?? ssh(node, words)
    answers.set(key, answer)
    return answer
  }
}
