import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {hasPrivilege, hasPrivilegeOnNewGuest} from '../../../domain/access/permissions.js'
import {compact} from '../../../domain/compact.js'
import {adoptsVolume} from '../../../domain/create/unfinished.js'
import {volumesToDelete} from '../../../domain/device/deletion.js'
import {parseStorageId} from '../../../domain/device/disks.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {commandTopic, type Guest} from '../../../domain/guest.js'
import {forbidsReuse} from '../../../domain/guest/vmid.js'
import {isOn} from '../../../domain/resource/fields.js'
import {hasSource} from '../../../domain/resource/guest/creation-fields.js'
import {creationOf, type Attachments} from '../../../domain/resource/guest/replacement.js'
import type {Change} from '../../../domain/resource/resource.js'
import {settingsFrom} from '../../../domain/resource/settings.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {AccessRepository} from '../../../repositories/access/access.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {compareReleases} from '../../access/release.js'
import type {NumberedGuest} from '../../create/kind.js'
import {Inventory} from '../../lookup/inventory.js'
import {StorageServers} from '../../storage/servers.js'
import type {Assessment, PlanContext} from '../kind.js'
import {combined} from '../kinds/checks.js'
import {assessCreation} from './assess-creation.js'
import {readAttachments} from './attachments.js'
import {prepareRequest} from './create.js'
import {assessDeletion} from './delete.js'

/** The privileges to create a guest, and to change its mark and its NICs. */
const FOR_EVERY_GUEST = ['VM.Allocate', 'VM.Audit', 'VM.Config.Options', 'VM.Config.Network']

/** Checks the deletion of a guest, the creation of its successor, and that the successor can take its place. */
export function assessReplacement(
  guest: Guest,
  change: Change,
  context: PlanContext,
): ResultAsync<Assessment, Failure> {
  const creation = creationOf(change)
  return safeTry(async function* () {
    yield* checkReplaceable(guest, change, context)
    const reuse = yield* checkVmidReusable(guest.vmid, context.reader)
    const deletion = yield* assessDeletion(guest, change, context)
    const attachments = yield* readAttachments(guest, context.reader)

    const created = yield* assessCreation(creation, context)
    // A guest whose template is built first is checked after that build.
    const planned = await prepareRequest(creation, undefined, context).andThen((prepared) => prepared.plan())
    if (planned.isOk()) yield* checkSuccessor(guest, planned.value.guest, {...change, ...attachments}, context)

    const notes = ['keeps its VMID and MAC addresses, and any pool, firewall, grants, jobs, HA and replication']
    return ok({...created, ...combined([deletion, {notes, warnings: [...reuse, ...attachments.warnings]}, created])})
  })
}

function checkReplaceable(guest: Guest, change: Change, {set}: PlanContext): Result<void, Failure> {
  const {desired, present} = change
  if (set === undefined || present?.set !== set) {
    const hint = prose`To delete it yourself: ${homelab`proxmox ${commandTopic(guest.type)} delete ${guest.vmid}`}`
    return fail('refused', 'cannot be replaced, because these files have not created it', {hint})
  }

  if (guest.template || isOn(desired.document['isTemplate'])) {
    return fail('refused', 'is a template, which cannot be replaced', {hint: 'Describe a new one under another name'})
  }

  if (!hasSource(desired.document)) {
    return fail('refused', 'cannot be replaced, because its file names no source', {hint: 'Add a template or an image'})
  }

  if (!adoptsVolume(guest.vmid, creationOf(change).settings)) return ok()
  return fail('refused', 'its file names a volume that would be deleted with it', {
    hint: 'Describe that disk by its storage and size, which gives the new guest an empty one',
  })
}

/** Fails with `refused` if the datacenter would not give the VMID to a new guest. Returns a warning if that is hidden. */
function checkVmidReusable(vmid: number, reader: ClusterReader): ResultAsync<string[], Failure> {
  return safeTry(async function* () {
    if (compareReleases(reader.api.release, '9.3') < 0) return ok([])
    if ((await reader.requireAudit('/', ['Sys.Audit'])).isErr()) {
      return ok([`without Sys.Audit on /, it cannot be checked whether the datacenter allows VMID ${vmid} again`])
    }

    const {'next-id': option = ''} = settingsFrom(yield* reader.object('/cluster/options'), () => true)
    if (!forbidsReuse(String(option), vmid)) return ok([])
    return fail('refused', `the datacenter would not allow VMID ${vmid} for the new guest`, {
      hint: 'Change the next-id option under Datacenter > Options, or delete the guest and apply its file again',
    })
  })
}

/** Refuses a new guest that could be planned now, but not be created or completed once the old one is gone. */
export function checkSuccessor(
  old: Guest,
  successor: NumberedGuest,
  {desired, present, replications}: Pick<Change, 'desired' | 'present'> & Attachments,
  {reader: {pve}}: PlanContext,
): ResultAsync<void, Failure> {
  const {creation, source} = successor
  const disks = successor.storages.filter(({content = 'images'}) => content === 'images' || content === 'rootdir')
  return safeTry(async function* () {
    const template = creation.kind === 'clone' ? creation.source : undefined
    const inherited =
      template === undefined ? [] : volumesToDelete(template, yield* pve.repository(GuestRepository).config(template))
    const volumes = [...inherited, ...('volume' in source ? [source] : [])].map(({volume}) => parseStorageId(volume))
    const served = await pve.service(StorageServers).firstServed(old, [present?.settings ?? {}], compact(volumes))
    if (served !== undefined) {
      return fail('refused', `its source is on storage "${served.storage}", which it serves itself`, {
        hint: 'Use a template or an image on another storage',
      })
    }

    const {nodes, storages} = yield* pve.repository(Inventory).resources()
    for (const [id, {target}] of Object.entries(replications)) {
      if (!nodes.some(({node, status}) => node === target && status === 'online')) {
        return fail('node-offline', `its replica on ${String(target)} cannot be removed while that node is offline`)
      }

      const plain = disks.find((disk) =>
        storages.some(({storage, type}) => storage === disk.storage && type !== 'zfspool' && type !== 'btrfs'),
      )
      if (plain === undefined) continue
      return fail('refused', `replication job ${id} could not replicate a new disk on storage "${plain.storage}"`, {
        hint: 'Name a ZFS storage in its file, or delete the job',
      })
    }

    const own = yield* pve.repository(AccessRepository).permissions()
    const pool = desired.document['pool']?.toString()
    const isStarted =
      isOn(desired.document['start']) || desired.document['state'] === 'running' || desired.userData !== undefined
    const onGuest = privilegesFor(successor, isStarted).filter((name) => !hasPrivilegeOnNewGuest(own, name, pool))
    const elsewhere = [
      ...(template === undefined ? [] : [[`/vms/${template.vmid}`, 'VM.Clone'] as const]),
      ...disks.map(({storage}) => [`/storage/${storage}`, 'Datastore.AllocateSpace'] as const),
    ].find(([path, name]) => !hasPrivilege(own, path, name))
    if (onGuest.length === 0 && elsewhere === undefined) return ok()

    const [path, ...privileges] = elsewhere ?? ['/vms', ...onGuest]
    const message = `this login could not create the new guest: it lacks ${privileges.join(', ')} on ${path}`
    return fail('permission', message, {details: {reason: 'privilege-missing', path, privileges}})
  })
}

/** The privileges for the most common options of a new guest. */
function privilegesFor({creation, parameters, setup}: NumberedGuest, isStarted: boolean): string[] {
  return compact([
    ...FOR_EVERY_GUEST,
    'cores' in parameters && 'VM.Config.CPU',
    'memory' in parameters && 'VM.Config.Memory',
    (creation.kind === 'create' || setup.diskBytes !== undefined) && 'VM.Config.Disk',
    isStarted && 'VM.PowerMgmt',
  ])
}
