import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Diagnosis} from '../../domain/doctor/finding.js'
import type {Failure} from '../../domain/failure.js'
import {backupTotals, describeBackups, type BackupTotal} from '../../domain/guest/vmid-history.js'
import {homelab} from '../../domain/text/advice.js'
import {Inventory} from '../lookup/inventory.js'
import {successfulValues} from '../operation/fan-out.js'
import type {Facts} from './facts.js'

/** Finds the backups of deleted guests. A job prunes only those of the guests that it backs up. */
export function orphanedBackups(facts: Facts): ResultAsync<Diagnosis[], Failure> {
  return safeTry(async function* () {
    const listed = new Set((yield* facts.resources()).guests.map(({vmid}) => vmid))
    const backups = (yield* facts.storages()).flatMap(({storage, volumes = []}) =>
      volumes.filter(({content}) => content === 'backup').map((volume) => ({...volume, storage})),
    )
    const unlisted = [...backupTotals(backups)].filter(([vmid]) => !listed.has(vmid)).sort(([a], [b]) => a - b)

    // The guest may only be hidden from this login.
    const inventory = facts.pve.repository(Inventory)
    const checked = yield* facts.ofEach(unlisted, ([vmid, total]) =>
      inventory.isFree(vmid).map((isFree) => (isFree ? [finding(vmid, total)] : [])),
    )
    return ok(successfulValues(checked).flat())
  })
}

/** Never suggests a deletion, because the backups may be all that is left of a guest. */
function finding(vmid: number, total: BackupTotal): Diagnosis {
  return {
    code: 'backups-orphaned',
    severity: 'notice',
    subject: `VMID ${vmid}`,
    message: `no guest has this VMID, but it has ${describeBackups(total)}`,
    evidence: 'No job of this cluster prunes them, and an automatic VMID skips this one if the login can see them',
    fix: homelab`proxmox backup list ${vmid}`,
  }
}
