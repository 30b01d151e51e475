/** The record of the backups that the user has protected from pruning. */

import fs from 'node:fs'
import path from 'node:path'
import {ok, Result} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {homelab, type Prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import {writeJsonFile} from '../core/known-ids.js'
import {storedName, type ServiceSettings} from '../core/settings/settings.js'
import {bundleTargets, targetsOf, type BackupTarget} from '../core/settings/target.js'
import type {Protection, Summary} from '../core/state/catalog-records.js'
import {shortBackupId} from './catalog/selection.js'

/** Limits the size of a backup's metadata. The backups of older releases have usually been pruned. */
const MAX_RELEASES_IN_SUMMARY = 50

const fileSchema = z.array(z.object({service: z.string(), run: z.string(), at: z.number(), isProtected: z.boolean()}))
type Entry = Protection & {readonly service: string}

/**
 * Returns the runs whose backups of a service are protected, at every destination. Ignores an unreadable file, so call
 * `checkProtections` before deleting anything.
 */
export function protectedRuns(autopilot: Autopilot, service: ServiceSettings): Set<string> {
  const current = protectionsOf(autopilot, service).filter(({isProtected}) => isProtected)
  return new Set(current.map(({run}) => run))
}

/** Fails with `refused` if the file of protections exists, but cannot be read. */
export function checkProtections(autopilot: Autopilot): Result<void, Failure> {
  return readEntries(autopilot).map(() => undefined)
}

/** Returns the protections for the metadata of a new backup, or nothing if the service never had any. */
export function protectionSummary(autopilot: Autopilot, service: ServiceSettings): Pick<Summary, 'protections'> {
  const all = protectionsOf(autopilot, service)
  const releases = all.filter(({isProtected}) => !isProtected).slice(0, MAX_RELEASES_IN_SUMMARY)
  return all.length === 0 ? {} : {protections: [...all.filter(({isProtected}) => isProtected), ...releases]}
}

/** Returns the protections of all services for a new recovery bundle, which may be stored long before their backups. */
export function bundleProtections(autopilot: Autopilot): Protection[] {
  return autopilot.settings.services.flatMap((service) =>
    (protectionSummary(autopilot, service).protections ?? []).map((entry) => ({
      service: storedName(service),
      ...entry,
    })),
  )
}

/** True if a backup or a recovery bundle records that a run is protected, so that this outlives the state folder. */
export function isProtectionStored(autopilot: Autopilot, service: ServiceSettings, run: string): boolean {
  return latestPerRun(storedProtections(autopilot, service)).some((entry) => entry.run === run && entry.isProtected)
}

/**
 * Writes a service's protections to the file, including those that only its backups still know. Fails with `refused`
 * if the file cannot be read or written.
 * @param change a backup to protect or release
 */
export function saveProtections(
  autopilot: Autopilot,
  service: ServiceSettings,
  change?: Omit<Protection, 'at'>,
): Result<void, Failure> {
  const file = fileOf(autopilot)
  if (file === undefined) return ok()

  // The transaction keeps other processes from writing the file at the same time.
  return autopilot.state.transaction(() =>
    readEntries(autopilot).andThen((before) => {
      const known = protectionsOf(autopilot, service)
      // A change must win over the earlier ones, even if the clock was set back.
      const at = Math.max(autopilot.timing.now(), (known[0]?.at ?? 0) + 1)
      const name = storedName(service)
      const own = latestPerRun(change === undefined ? known : [{...change, at}, ...known])
      if (JSON.stringify(own) === JSON.stringify(entriesOf(before, name))) return ok()

      const others = before.filter((entry) => entry.service !== name)
      const entries = [...others, ...own.map((protection) => ({service: name, ...protection}))]
      return Result.fromThrowable(writeJsonFile, (error) =>
        failure('refused', `cannot write ${file}: ${(error as Error).message}`),
      )(file, entries)
    }),
  )
}

/** Returns the command that removes the protection of a backup or copy. */
export function releaseCommand({name}: ServiceSettings, id: string): Prose {
  return homelab`autopilot backup protect ${name} --backup ${shortBackupId(id)} --off`
}

/** Merges the file with the metadata of the known backups, which is all that is left after a loss of the state folder. */
function protectionsOf(autopilot: Autopilot, service: ServiceSettings): Protection[] {
  const inFile = entriesOf(readEntries(autopilot).unwrapOr([]), storedName(service))
  return latestPerRun([...inFile, ...storedProtections(autopilot, service)])
}

function storedProtections({catalog, settings}: Autopilot, service: ServiceSettings): Protection[] {
  const storedAt = (target: BackupTarget): Protection[] =>
    catalog.replicas(target).flatMap(({receipt}) => receipt.protections ?? [])
  const inBundles = bundleTargets(settings).flatMap(storedAt)
  return [
    ...targetsOf(settings, service)
      .flatMap(storedAt)
      .filter((entry) => entry.service === undefined),
    ...inBundles.filter((entry) => entry.service === storedName(service)),
  ]
}

/** Returns the latest change for each backup, newest first. */
function latestPerRun(protections: readonly Protection[]): Protection[] {
  const latest = new Map<string, Protection>()
  for (const {at, isProtected, run} of protections.toSorted((a, b) => b.at - a.at)) {
    if (!latest.has(run)) latest.set(run, {run, at, isProtected})
  }

  return [...latest.values()]
}

function entriesOf(entries: readonly Entry[], name: string): Protection[] {
  return latestPerRun(entries.filter(({service}) => service === name))
}

function fileOf({installation: {stateFolder}}: Autopilot): string | undefined {
  return stateFolder === undefined ? undefined : path.join(stateFolder, 'protected-backups.json')
}

function readEntries(autopilot: Autopilot): Result<Entry[], Failure> {
  const file = fileOf(autopilot)
  if (file === undefined) return ok([])

  try {
    return ok(fileSchema.parse(JSON.parse(fs.readFileSync(file, 'utf8'))))
  } catch (error) {
    const {code = 'invalid contents'} = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return ok([])
    return fail(
      'refused',
      `cannot read the protected backups from ${file} (${code}). Repair the file, or delete it and protect them again`,
    )
  }
}
