/** Carries what Proxmox VE keeps about a guest outside its configuration over to the guest that replaces it. */

import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {GUEST_FIREWALL} from '../../../domain/resource/firewall/format.js'
import type {ReplacementRecord, Attachments} from '../../../domain/resource/guest/replacement.js'
import {restoring} from '../../../domain/resource/restore.js'
import type {Settings} from '../../../domain/resource/settings.js'
import {pollDelay} from '../../../domain/task/task.js'
import {until} from '../../../domain/time/until.js'
import {HaRepository, sidOf} from '../../../repositories/cluster/ha.js'
import {JobRepository} from '../../../repositories/cluster/jobs.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {GuestGrants} from '../../access/guest-grants.js'
import {pollingOptions} from '../../operation/wait-options.js'
import {readFirewall} from '../firewall/read.js'
import type {WriteContext} from '../kind.js'
import {guestRow} from '../kinds/checks.js'
import {HA_RESOURCE_KIND} from '../kinds/ha.js'
import {REPLICATION_KIND} from '../kinds/jobs.js'

const goal = (kind: string, id: string, settings?: Settings) => restoring({kind, id, identity: {name: id}}, settings)

/** Fails like `GuestGrants.read`, or if a part cannot be read. The warnings name what the login cannot see. */
export function readAttachments(
  guest: Guest,
  reader: ClusterReader,
): ResultAsync<Attachments & {readonly warnings: readonly string[]}, Failure> {
  return safeTry(async function* () {
    const {grants, warnings} = yield* reader.pve.service(GuestGrants).read(guest)
    const firewall = yield* readFirewall(reader, GUEST_FIREWALL.idOf(String(guest.vmid)))

    // Every login sees in the list of guests whether HA manages one.
    const read = await HA_RESOURCE_KIND.read(reader, sidOf(guest))
    const ha = guest.haState === undefined ? read.unwrapOr(undefined) : yield* read

    const replications: Record<string, Settings> = {}
    for (const id of (yield* REPLICATION_KIND.list(reader)).ids.filter((job) => job.startsWith(`${guest.vmid}-`))) {
      replications[id] = (yield* REPLICATION_KIND.read(reader, id))?.settings ?? {}
    }

    return ok({firewall: firewall?.settings ?? {}, grants, ha: ha?.settings, replications, warnings})
  })
}

/**
 * Takes a guest out of HA and replication, so that it can be deleted without a purge. A purge would also take it out of
 * backup jobs and HA rules, and would leave its replicated disks in the way of the new ones.
 */
export function detach(
  guest: Guest,
  {ha, replications}: Attachments,
  context: WriteContext,
): ResultAsync<void, Failure> {
  const {reader, wait} = context
  const {pve} = reader
  return safeTry(async function* () {
    if (ha === undefined && Object.keys(replications).length === 0) return ok()

    if ((yield* HA_RESOURCE_KIND.read(reader.fresh(), sidOf(guest)).orElse(() => ok(ha))) !== undefined) {
      const keepsRules = reader.api.parameters('DELETE /cluster/ha/resources/{sid}').get('purge') !== undefined
      yield* pve.repository(HaRepository).remove(sidOf(guest), keepsRules ? {purge: false} : {})
    }

    for (const id of Object.keys(replications)) yield* context.reach(goal(REPLICATION_KIND.kind, id))

    // Until HA has noticed, it would start the old guest again, or the new one too early.
    const what = `HA and replication to release ${guestLabel(guest)}`
    const poll = async () => {
      const [row, jobs] = await Promise.all([
        guestRow(reader.fresh(), String(guest.vmid)),
        pve.repository(JobRepository).replications(),
      ])
      const isReplicated = jobs.map((all) => all.some(({vmids}) => vmids.includes(guest.vmid))).unwrapOr(true)
      if (row.isOk() && row.value?.['hastate'] === undefined && !isReplicated) return ok()

      wait.onStep?.({text: `waiting for ${what}`})
      return undefined
    }

    return until<Result<void, Failure>>(poll, pollingOptions(wait, pve.clock, pollDelay, what))
  })
}

/** Gives a guest the recorded firewall and grants. Without a firewall of its own, it keeps that of its template. */
export function restoreAccess(
  {firewall, grants, vmid}: ReplacementRecord,
  context: WriteContext,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const id = GUEST_FIREWALL.idOf(String(vmid))
    if (Object.keys(firewall).length > 0) yield* context.reach(goal(GUEST_FIREWALL.format.kind, id, firewall))
    return context.reader.pve.service(GuestGrants).give(grants, vmid)
  })
}

/** Reverts `detach`. A guest that is now on the target of a replication is replicated to its earlier node. */
export function attach(
  guest: Guest,
  {ha, node, replications}: ReplacementRecord,
  context: WriteContext,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    for (const [id, job] of Object.entries(replications)) {
      yield* context.reach(
        goal(REPLICATION_KIND.kind, id, {...job, ...(job['target'] === guest.node && {target: node})}),
      )
    }

    return ha === undefined ? ok() : context.reach(goal(HA_RESOURCE_KIND.kind, sidOf(guest), ha))
  })
}
