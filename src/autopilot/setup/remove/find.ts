import {ok, type Result} from 'neverthrow'
import type {AppEnvironment} from '../../../config/locations.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, joinProse, prose} from '../../../domain/text/advice.js'
import {didYouMean} from '../../../domain/text/suggest.js'
import {findRemoved} from '../../backup/removed.js'
import type {Autopilot} from '../../core/autopilot.js'
import {localPath} from '../../core/programs/paths.js'
import {withoutLogin} from '../../core/settings/location.js'
import {isInCluster} from '../../core/settings/target.js'
import {
  channelRemoval,
  checkRemoval,
  copyRemoval,
  seriesRemoval,
  serviceRemoval,
  type ListedService,
  type Removal,
} from './removals.js'

const SERVICE_KINDS = ['service', 'folder', 'compose']
const KINDS = new Set([...SERVICE_KINDS, 'copy', 'alert', 'check', 'snapshots'])

/** Something that `autopilot remove` accepts. */
export interface Entry {
  /** The words that can precede its name. */
  readonly kinds: readonly string[]
  readonly name: string
  /** The folder or repository, as it was passed to `autopilot add`. */
  readonly address?: string | undefined
  readonly service?: ListedService
  /** Absent for a service that was removed earlier, and only has backups left. */
  removal?(): Result<Removal, Failure>
}

/**
 * Returns the entry that the arguments of `autopilot remove` name. Fails with `usage`, `not-found`, or `conflict` if
 * several entries match.
 * @param words `[KIND] NAME`, or `check SERVICE [CHECK]`
 */
export async function findEntry(
  autopilot: Autopilot,
  words: readonly string[],
  environment: AppEnvironment,
): Promise<Result<Entry, Failure>> {
  const hasKind = words.length > 1 && KINDS.has(words[0]!)
  const [kind, typed = '', ...rest] = hasKind ? words : [undefined, ...words]
  if (rest.length > (kind === 'check' ? 1 : 0)) {
    return fail('usage', `unexpected argument "${rest.at(-1)}"`, {hint: 'Remove one entry at a time'})
  }

  const entries = entriesOf(autopilot, rest[0], environment).filter(({kinds}) =>
    kind === undefined ? !kinds.includes('check') : kinds.includes(kind),
  )
  // A bare word must not select a folder just because of the working directory.
  const addresses = /[/:]/.test(typed) ? [typed, localPath(typed, environment)] : []
  const matches = entries.filter(({address = '', name}) => name === typed || addresses.includes(address))
  if (matches.length > 1) {
    const commands = matches.map(({kinds, name}) => homelab`autopilot remove ${kinds[0]!} ${name}`)
    return fail('conflict', `"${typed}" is ambiguous`, {hint: prose`Use ${joinProse(commands, ' or ')}`})
  }

  if (matches[0] !== undefined) return ok(matches[0])

  const service = SERVICE_KINDS.includes(kind ?? 'service') ? await findRemoved(autopilot, typed) : undefined
  if (service !== undefined) return ok({kinds: SERVICE_KINDS, name: typed, service})

  const names = entries.map(({name}) => name)
  return fail('not-found', `"${typed}" not found in ${autopilot.settings.file}`, {
    hint: didYouMean(typed, names) || `You can remove: ${names.join(', ') || 'nothing'}`,
  })
}

/**
 * Fails with `not-supported` for a guest that only `guests: all` selects. Call it if the autopilot is deployed: only its
 * container knows the deleted guests, so on this machine the same name may mean a living one.
 */
export function checkDeployedGuest({settings}: Autopilot, {kinds, name, service}: Entry): Result<void, Failure> {
  if (service === undefined || !kinds.includes('service') || !isInCluster(service)) return ok()
  if (settings.guests === undefined || settings.guests.listed.some((listed) => listed.name === name)) return ok()
  return fail('not-supported', `cannot remove ${name}, because the autopilot is deployed with "guests: all"`, {
    hint: prose`A deleted guest stays listed, and needs no action. To stop the backups of a living guest, list its VMID under "except": ${homelab`autopilot edit`}`,
  })
}

/** Returns the services, copy destinations, notification channels and snapshot series as choices for a prompt. */
export function entryChoices(autopilot: Autopilot, environment: AppEnvironment): {value: string; text: string}[] {
  return entriesOf(autopilot, undefined, environment)
    .filter(({kinds}) => !kinds.includes('check'))
    .map(({address, kinds, name}) => ({
      value: name,
      text: `${name}  ${kinds[0]!} ${withoutLogin(address ?? '')}`.trim(),
    }))
}

function entriesOf(autopilot: Autopilot, check: string | undefined, environment: AppEnvironment): Entry[] {
  const {channels, copies, services, skipped, snapshotSeries = []} = autopilot.settings
  const folders = new Map(services.map(({compose, name, paths}) => [name, paths.length === 1 ? paths[0] : compose]))
  return [
    ...[...services, ...skipped].flatMap((service): Entry[] => {
      const {name} = service
      const removal = () => serviceRemoval(autopilot, service)
      return [
        {kinds: SERVICE_KINDS, name, address: folders.get(name), service, removal},
        {kinds: ['check'], name, removal: () => checkRemoval(autopilot, service, check)},
      ]
    }),
    ...copies.map((copy) => ({
      kinds: ['copy'],
      name: copy.name,
      address: copy.backup.repository ?? copy.backup.root,
      removal: () => ok(copyRemoval(autopilot, copy, environment)),
    })),
    ...channels.map((channel) => ({
      kinds: ['alert'],
      name: channel.name,
      removal: () => ok(channelRemoval(autopilot, channel, environment)),
    })),
    ...snapshotSeries.map(({name}, index) => ({
      kinds: ['snapshots'],
      name,
      removal: () => ok(seriesRemoval(autopilot, name, index)),
    })),
  ]
}
