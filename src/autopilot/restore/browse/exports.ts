import {buffer} from 'node:stream/consumers'
import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {parseExport, type StoredExport} from '../../../services/resource/stored-export.js'
import {selectBackup} from '../../backup/catalog/selection.js'
import {chooseBackup, listBackups, openBackup} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Chunks} from '../../core/programs/streams.js'
import {readEntries} from '../../core/programs/tar-entries.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {targetsOf} from '../../core/settings/target.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {tarOf} from '../../platforms/files/unpack.js'

/**
 * Size limit for an export of the cluster's configuration, which is read into memory. Real exports take about 3 KiB per
 * resource.
 */
const MAX_BYTES = 64 * 2 ** 20

/**
 * Returns the newest export of the cluster's configuration up to the given time, from any destination. If all exports
 * are newer, returns the oldest one.
 * Fails with `not-found` if there is no export. If a destination could not be listed, returns that failure instead.
 * @param before the time limit (inclusive), in ms since 1970
 */
export function chooseExport(
  autopilot: Autopilot,
  service: ServiceSettings,
  before: number,
): ResultAsync<Backup, Failure> {
  const {settings, timing} = autopilot
  return safeTry(async function* () {
    const chosen = await chooseBackup(autopilot, service, {before})
    if (chosen.isOk()) return chosen

    const all: Backup[] = []
    for (const target of targetsOf(settings, service)) all.push(...(await listBackups(autopilot, target).unwrapOr([])))

    for (const time of all.map((backup) => backup.time).sort((a, b) => a - b)) {
      const oldest = selectBackup(all, {before: time}, timing.now())
      if (oldest !== undefined) return ok(oldest)
    }

    if (chosen.error.kind !== 'not-found') yield* err(chosen.error)
    return fail('not-found', 'the autopilot has not exported the cluster configuration yet', {
      hint: prose`The daemon exports the cluster configuration every day. To export it now: ${homelab`autopilot backup run ${service.name}`}`,
    })
  })
}

/**
 * Reads a stored export of the cluster's configuration into memory. Fails with `check-failed` if it is damaged,
 * malformed or too large.
 */
export function readExport(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
): ResultAsync<StoredExport, Failure> {
  return readTexts(autopilot, service, backup).andThen((files) => parseExport(files))
}

/** Reads the files of a recovery bundle into memory, by relative path. Fails like `readExport`. */
export function readTexts(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
): ResultAsync<Map<string, string>, Failure> {
  const files = new Map<string, string>()
  let isTooLarge = false
  async function* limited(chunks: Chunks): Chunks {
    let bytes = 0
    for await (const chunk of chunks) {
      bytes += chunk.length
      isTooLarge = bytes > MAX_BYTES
      if (isTooLarge) throw new Error('the export of the cluster configuration is too large')

      yield chunk
    }
  }

  async function collect(chunks: Chunks): Promise<void> {
    for await (const {entry, take} of readEntries(limited(chunks))) {
      const isPlain = entry.type === 'file' && entry.extents === undefined
      if (isPlain) files.set(entry.path.slice(1), (await buffer(take(entry.size))).toString())
    }
  }

  return openBackup(autopilot, service, backup)
    .andThen((payload) => tarOf(payload, backup.id))
    .andThen((stream) => stream.read(collect))
    .mapErr((failed) =>
      isTooLarge
        ? failure('check-failed', `backup ${backup.id} is too large to be an export of the cluster configuration`)
        : failed,
    )
    .map(() => files)
}
