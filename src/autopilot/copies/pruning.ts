import {err, ok, type Result} from 'neverthrow'
import {decideRetention, keepsAll} from '../../domain/backup/retention.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {Autopilot} from '../autopilot.js'
import type {CopyTarget} from '../settings/copy.js'
import type {ServiceBackup} from '../settings/run.js'
import type {BackupStore} from '../settings/store.js'

/** Deletes copies that the retention of the place does not keep. */
export async function pruneCopies(
  {settings, state}: Autopilot,
  {name, place, service}: CopyTarget,
  store: BackupStore,
  {accept, made}: {readonly accept: boolean; readonly made: ServiceBackup},
): Promise<Result<string[], Failure>> {
  const {retention} = place.backup
  const known = state.backups(name)
  // A clock was wrong if some are newer. They stay, and do not count.
  const all = known.filter(({time}) => time <= made.time)
  if (!place.prune || keepsAll(retention)) return ok([])
  const counted = all.map((backup) => ({backup, time: backup.time / 1000, group: backup.state}))
  const old = decideRetention(counted, retention, settings.timeZone).flatMap(({item, mark}) =>
    mark === 'remove' && item.backup.id !== made.id ? item.backup : [],
  )
  if (old.length > all.length / 2 && !accept) {
    return fail(
      'refused',
      `old copies were kept: ${old.length} of ${all.length} would be deleted; if that is right: homelab autopilot backup copy ${service.name} --to ${place.name} --accept-changes`,
      {details: {question: `Delete ${old.length} of ${all.length} copies of ${service.name} in ${place.name}?`}},
    )
  }

  const deleted = old.length === 0 ? ok(undefined) : await store.delete(service, old)
  if (deleted.isErr()) return err(deleted.error)
  state.keepBackups(
    name,
    known.filter((one) => !old.includes(one)),
  )
  return ok(old.map(({id}) => id))
}
