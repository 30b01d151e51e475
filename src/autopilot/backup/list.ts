import {compact} from '../../domain/compact.js'
import {fanOut} from '../../services/operation/fan-out.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {copyTargets, primaryTarget, type BackupTarget} from '../core/settings/target.js'
import type {Backup} from '../core/state/catalog-records.js'
import {leftOutPaths} from './external.js'
import {withFlaws, type JudgedBackup} from './flaws.js'
import {backupsToShow, formerAddressHint, listWithSnapshots, searchOtherStorages, withOtherStorages} from './lookup.js'
import {ScanBatch} from './scan.js'

/**
 * Lists the backups and copies of some services, and the owner's restic snapshots of their files. `warnings` names the
 * places that could not be listed, `hints` the former addresses, and `leftOut` the snapshots of other paths.
 */
export async function listAllBackups(autopilot: Autopilot, services: readonly ServiceSettings[]) {
  const {catalog, settings} = autopilot
  const primaries = services.map((service) => primaryTarget(settings, service))
  const copies = copyTargets(settings, services)
  const batch = new ScanBatch(autopilot, [...primaries, ...copies])
  const backups: JudgedBackup[] = []
  const snapshots: Backup[][] = []
  const failures: string[] = []
  const unsearched = new Set<string>()
  // Scan the primary destination first, because the copy destinations are compared with it.
  for (const targets of [primaries, copies]) {
    const list = (target: BackupTarget) =>
      listWithSnapshots(autopilot, target, {batch, withExternal: true, withOthers: targets === primaries})
    const lists = await catalog.batchScans(() => fanOut(targets, ({name}) => name, list, {parallel: 4}))
    for (const [index, listed] of lists.entries()) {
      if (listed.ok) snapshots.push(listed.value.snapshots)
      else failures.push(`${listed.target}: ${listed.error.message}; showing the backups from the last successful scan`)

      const target = targets[index]!
      let found = listed.ok ? listed.value.backups : backupsToShow(autopilot, target)
      if (targets === primaries) {
        const elsewhere = await searchOtherStorages(autopilot, target.service, batch)
        for (const message of elsewhere.unsearched) unsearched.add(message)

        found = withOtherStorages(found, elsewhere).sort((a, b) => b.time - a.time)
      }

      backups.push(...withFlaws(autopilot, target.service, found))
    }
  }

  // Avoid duplicates: a copy on another Proxmox storage also appears among the guest's own backups.
  const isListedAsCopy = ({from, id}: JudgedBackup): boolean =>
    from !== undefined && backups.some((copy) => copy.id === id && copy.place !== undefined && copy.from === undefined)
  return {
    backups: backups.filter((backup) => !isListedAsCopy(backup)),
    warnings: [...failures, ...unsearched],
    hints: compact(primaries.map((target) => formerAddressHint(autopilot, target))),
    leftOut: leftOutPaths(autopilot, snapshots.flat()),
  }
}
