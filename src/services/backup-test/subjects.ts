import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {AuditFacts, GuestFacts} from '../../domain/audit/facts.js'
import {originalVmid, type Backup} from '../../domain/backup/backup.js'
import {isUsable} from '../../domain/backup/coverage.js'
import {wasSkipped} from '../../domain/cluster/stalled.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {findGuestsByName, guestRef, type GuestRef} from '../../domain/guest.js'
import {checkSingleSelection, type GuestChoice} from '../../domain/guest/choose.js'
import {NO_BACKUP} from '../../domain/restore-test/result.js'
import {isTestGuest} from '../../domain/restore-test/test-guest.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'
import {BackupAuditService} from '../audit/audit.js'
import {BackupInventoryService, skippedBackups} from '../backup/find.js'
import {GuestService} from '../lookup/guests.js'
import {Service} from '../service.js'

/** A guest and the backup to test. */
export interface GuestToTest {
  readonly guest: GuestRef
  /** Absent for a deleted guest. */
  readonly homeNode?: string
  readonly backup: Result<Backup, Failure>
  /** The backup to try if this one fails. */
  readonly older?: Backup
}

/** Chooses the backups to test. */
export class SubjectService extends Service {
  /**
   * Finds the newest backup of each guest, even if it is damaged. Backups of an earlier guest with the same VMID do not
   * count. A name may also be a volume ID or `GUEST@DATE`, or name a deleted guest. Fails with `usage` or `not-found`
   * for a bad choice.
   */
  find(choice: GuestChoice): ResultAsync<{readonly subjects: GuestToTest[]; readonly facts: AuditFacts}, Failure> {
    const {cluster, pve} = this
    return safeTry(async function* () {
      yield* checkSingleSelection(choice)
      const inventory = pve.service(BackupInventoryService)
      const names: string[] = []
      const backups: Backup[] = []
      for (const name of choice.names) {
        if (/[:@]/.test(name)) {
          backups.push(yield* inventory.find(name))
          continue
        }

        const {guests: existing} = yield* cluster.current({names: [name]})
        const ofDeleted = findGuestsByName(existing, name).length === 0 ? await inventory.find(name) : undefined
        if (ofDeleted?.isErr() === true && wasSkipped(ofDeleted.error)) return err(ofDeleted.error)
        if (ofDeleted?.isOk() === true) backups.push(ofDeleted.value)
        else names.push(name)
      }

      const hasOnlyBackups = backups.length > 0 && names.length === 0
      const guests = hasOnlyBackups ? [] : yield* pve.service(GuestService).select(undefined, {...choice, names})
      const vmids = compact([...guests, ...backups].map(({vmid}) => vmid))
      const facts = yield* pve.service(BackupAuditService).collect({vmids})
      const subjects = facts.audited
        .filter(({guest}) => guests.some(({vmid}) => vmid === guest.vmid))
        .filter(({config, guest}) => names.length > 0 || !isTestGuest(guest, config))
        .map((audited) => newestOf(audited, facts))
      for (const backup of backups) subjects.push(yield* subjectOf(backup, facts))
      return ok({subjects, facts})
    })
  }
}

function newestOf({backups, foreign, guest}: GuestFacts, {unlisted}: AuditFacts): GuestToTest {
  const [newest] = backups
  const older = backups.find(({time}) => time !== newest?.time)
  const subject = {guest: guestRef(guest), homeNode: guest.node, ...defined({older})}
  if (newest === undefined) {
    const skipped = unlisted.find(({isSkipped}) => isSkipped)
    if (skipped !== undefined) return {...subject, backup: err(skippedBackups(skipped))}

    const hint = sentences(
      prose`To make one: ${homelab`proxmox backup run ${guest.vmid}`}`,
      foreign[0] &&
        prose`An earlier guest with this VMID has backups. To test its newest: ${homelab`proxmox backup test ${foreign[0].volume}`}`,
    )
    return {...subject, backup: fail('not-found', NO_BACKUP, {hint})}
  }

  if (newest.detailsHidden) {
    const hint = `Give it VM.Backup on /vms/${guest.vmid} and Datastore.AllocateSpace on /storage/${newest.storage}`
    return {...subject, backup: fail('permission', 'this login may not read the newest backup', {hint})}
  }

  return {...subject, backup: ok(newest)}
}

function subjectOf(backup: Backup, {audited, backups}: AuditFacts): Result<GuestToTest, Failure> {
  const {time, type, uploaded, volume} = backup
  const vmid = originalVmid(backup)
  if (type === undefined || vmid === undefined) {
    return fail('refused', `${volume} was renamed, so its guest is unknown`, {
      hint: 'Restore its name on the node (vzdump-qemu-VMID-DATE…)',
    })
  }

  if (uploaded) return ok({guest: guestRef({type, vmid}), backup: ok(backup)})

  const owner = audited.find((facts) => facts.backups.some((own) => own.volume === volume))
  const older = (owner?.backups ?? backups).find(
    (other) => other.vmid === vmid && other.type === type && other.time < time && isUsable(other),
  )
  return ok({
    guest: guestRef(owner?.guest ?? {type, vmid}),
    backup: ok(backup),
    ...defined({older, homeNode: owner?.guest.node}),
  })
}
