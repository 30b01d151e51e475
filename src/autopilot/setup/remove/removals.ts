import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import {secretsFolder, type AppEnvironment} from '../../../config/locations.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {guestLabel, guestNameOrId} from '../../../domain/guest.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {removeService, type TextEdit} from '../../config/entries.js'
import {removeAt, sectionPath, servicePath, valueAt, yamlValues, type Path} from '../../config/insert.js'
import {existingText} from '../../config/load.js'
import {fileWithService, unusedSecretFile, writeSecret} from '../../config/save.js'
import type {Autopilot} from '../../core/autopilot.js'
import {livingGuest} from '../../core/settings/known-guest.js'
import {withoutLogin} from '../../core/settings/location.js'
import {storedName, type Channel, type DestinationSettings, type ServiceSettings} from '../../core/settings/settings.js'
import {isInCluster, targetsOf} from '../../core/settings/target.js'
import {endStop} from '../../monitoring/stops.js'
import type {Fields} from '../../platforms/service-kind.js'
import {addCopyFlags, settingLines} from './copy-settings.js'

/** The removal of one entry from the config file. */
export interface Removal {
  /** What to call the entry in messages, such as `service`. */
  readonly noun: string
  readonly name: string
  readonly edit: TextEdit
  /** The removed settings as lines of YAML, if the user may need them again. */
  readonly settings?: readonly string[]
  /** Sentences about what stays, and how to use it. */
  readonly notes: readonly Prose[]
  /** Runs before the config file is saved. */
  prepare?(): void
  /**
   * Runs after the config file was saved.
   * @param texts the new text of all config files
   */
  finish?(texts: readonly string[]): void
}

export type ListedService = Pick<ServiceSettings, 'name' | 'storedAs' | 'type'>

/**
 * Removes a service, or forgets a deleted guest. Fails with `refused` for a guest that `guests: all` would add again,
 * and with `locked` while the service is busy.
 */
export function serviceRemoval(autopilot: Autopilot, service: ListedService): Result<Removal, Failure> {
  const {catalog, settings, state} = autopilot
  const {name} = service
  const isCovered = isInCluster(service) && settings.guests !== undefined
  const guests = state.guests()
  const living = isCovered ? livingGuest(guests, name) : undefined
  if (living !== undefined && !settings.guests?.isLeftOut(living)) {
    // A name in `except` excludes every guest that has it.
    const hasNamesake = guests.some((other) => other !== living && other.name === living.name)
    const entry = hasNamesake ? living.vmid : guestNameOrId(living)
    return fail('refused', `cannot remove ${name}, because ${guestLabel(living)} exists and "guests: all" covers it`, {
      hint: prose`Add ${entry} to "except" in the config file to stop its backups: ${homelab`autopilot edit`}`,
    })
  }

  const stored = storedName(service)
  const notes = isInCluster(service)
    ? [prose`No guest or backup is deleted. To list the backups: ${homelab`proxmox backup list`}`]
    : [
        stored === name ? 'Its backups stay.' : `Its backups stay, under their original name ${stored}.`,
        prose`To restore them: ${homelab`autopilot restore ${stored} --to DIR`}`,
        prose`To delete them: ${homelab`autopilot remove ${stored} --delete-backups`}`,
      ]
  return checkIdle(autopilot, name).map(() => ({
    noun: 'service',
    name,
    edit: (text) => removeService(text, name),
    notes: catalog.hasReplicas(name) ? notes : [],
    finish() {
      // The findings stay, hidden, so that their holds apply again if the service comes back.
      autopilot.ledger.report(({subject}) => subject.service === name, [], {text: 'it is no longer in the config file'})
      for (const pattern of [name, `${name}@*`]) state.closeRemoved(pattern)

      autopilot.ledger.mutes.end(name)
      endStop(state, name)
      if (isCovered) forgetDeletedGuest(autopilot, name)
      if (stored !== name) state.renameService(name, stored)
    },
  }))
}

function forgetDeletedGuest({state}: Autopilot, service: string): void {
  state.setGuests(
    state.guests().map((guest) => (guest.isGone && guest.service === service ? {...guest, isForgotten: true} : guest)),
  )
}

/** Fails with `locked` while a service is backed up, copied, restored or updated. */
export function checkIdle({settings, state}: Autopilot, name: string): Result<void, Failure> {
  const service = settings.services.find((candidate) => candidate.name === name)
  const locks =
    service === undefined ? [] : targetsOf(settings, service).map((target) => state.checkUnlocked(target.name))
  return locks.find((lock) => lock.isErr()) ?? ok()
}

/** The copies and their password stay. A password that only the config file had is moved to the secrets folder. */
export function copyRemoval(autopilot: Autopilot, copy: DestinationSettings, environment: AppEnvironment): Removal {
  const {settings, state} = autopilot
  const {name} = copy
  const {repository, root, storage} = copy.backup
  const {edit, entry} = listItem(settings.file, ['backup', 'copies'], settings.copies.indexOf(copy))
  const password = entry['repository_password']
  const movedTo = typeof password === 'string' && unusedSecretFile(`autopilot-${name}-repository_password`, environment)
  const passwordFile = movedTo || entry['repository_password_file']
  const address = withoutLogin(repository ?? root ?? storage ?? name)
  const flags = addCopyFlags(copy, {...entry, repository_password_file: passwordFile}, settings.file, environment)
  return {
    noun: 'destination',
    name,
    edit,
    settings: settingLines(entry),
    notes: [
      `The copies in ${address} stay.`,
      ...(copy.backup.repositoryPassword === undefined
        ? []
        : ['Keep their password, because they cannot be read without it.']),
      prose`To use them again: ${homelab`autopilot add copy ${address} ${flags}`}`,
    ],
    prepare() {
      if (movedTo) writeSecret(movedTo, password, environment)
    },
    finish() {
      state.closeRemoved(`*@${name}`)
    },
  }
}

/** Also deletes the secret files that `autopilot add alert` created, unless another setting uses them. */
export function channelRemoval(autopilot: Autopilot, channel: Channel, environment: AppEnvironment): Removal {
  const {settings} = autopilot
  const {name} = channel
  const {edit, entry} = listItem(settings.file, ['notifications'], settings.channels.indexOf(channel))
  const isCreated = (key: string, file: unknown): file is string =>
    typeof file === 'string' &&
    path.dirname(file) === secretsFolder(environment) &&
    path.basename(file).startsWith(`autopilot-${name}-${key.replace(/_file$/, '')}`)
  const secrets: string[] = []
  for (const [key, value] of Object.entries(entry)) {
    if (isCreated(key, value)) secrets.push(value)
  }

  return {
    noun: 'notification channel',
    name,
    edit,
    notes:
      settings.channels.length > 1
        ? []
        : [prose`No channel is left for alerts. To add one: ${homelab`autopilot add alert`}`],
    finish(texts) {
      for (const file of secrets) {
        if (!texts.some((text) => text.includes(path.basename(file)))) fs.rmSync(file, {force: true})
      }
    },
  }
}

/** The snapshots stay. A new series with the same name continues them. */
export function seriesRemoval({settings}: Autopilot, name: string, index: number): Removal {
  return {
    noun: 'snapshot series',
    name,
    edit: listItem(settings.file, ['snapshots'], index).edit,
    notes: [
      prose`Its snapshots stay. To delete them: ${homelab`proxmox snapshot delete --all --series ${name} --if-exists`}`,
    ],
  }
}

/**
 * Removes a health check. A service that exists only for this check is removed with it. Fails with `not-found` if no
 * check matches, and with `conflict` if several do.
 * @param selector the type of the check or its position, counted from 1; undefined matches all
 */
export function checkRemoval(
  autopilot: Autopilot,
  service: ListedService,
  selector?: string,
): Result<Removal, Failure> {
  const {settings} = autopilot
  const {name} = service
  const before = existingText(fileWithService(settings.file, name) ?? settings.file) ?? ''
  const values = yamlValues(before)
  const at = servicePath(values, name)
  const entry = (at === undefined ? {} : valueAt(values, at)) as Fields
  const checks = ((entry['health_checks'] ?? []) as readonly Fields[]).map((check, index) => {
    const target = [check['url'], check['host'], check['port']]
      .filter((part) => part !== undefined)
      .map((part) => withoutLogin(String(part)))
    return {index, type: String(check['type']), label: [`${index + 1}:`, check['type'], ...target].join(' ')}
  })
  const [check, other] = checks.filter(({index, type}) => [undefined, type, String(index + 1)].includes(selector))
  const hint = `Add the number of a check to the command. ${checks.map(({label}) => label).join(', ')}`
  if (checks.length === 0) return fail('not-found', `the config file has no health check for ${name}`)
  if (check === undefined) return fail('not-found', `${name} has no health check "${selector}"`, {hint})
  if (other !== undefined) return fail('conflict', `${name} has several health checks`, {hint})

  const isLast = checks.length === 1
  const isBare = Object.keys(entry).every((key) => ['name', 'type', 'backup', 'health_checks'].includes(key))
  if (isLast && isBare && service.type === 'generic') return serviceRemoval(autopilot, service)
  return ok({
    noun: `${check.type} check of`,
    name,
    edit: (text) => (text === before ? removeAt(text, [...at!, 'health_checks', check.index]) : ok(text)),
    notes: [],
  })
}

/** Returns an item of a top-level list in the config file, and the edit that removes it. */
function listItem(file: string, keys: readonly string[], index: number): {entry: Fields; edit: TextEdit} {
  const before = existingText(file) ?? ''
  const values = yamlValues(before)
  const at: Path = [...sectionPath(values, keys[0]!), ...keys, index]
  return {
    entry: (valueAt(values, at) ?? {}) as Fields,
    edit: (text) => (text === before ? removeAt(text, at) : ok(text)),
  }
}
