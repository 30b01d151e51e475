import {err, ok, okAsync, Result, type ResultAsync} from 'neverthrow'
import {failure, fail, failAsync, isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import {
  commandTopic,
  byVmid,
  guestNoun,
  guestRef,
  findGuestsByName,
  vmidIn,
  type Guest,
  type GuestType,
  type GuestOnNode,
} from '../../domain/guest.js'
import {ambiguousGuest} from '../../domain/guest/ambiguous.js'
import {
  checkExcludedNames,
  checkExcludedNodes,
  checkMisspelledExclusions,
  checkSingleSelection,
  parseSelector,
  combineSelectors,
  type GuestChoice,
  type Selector,
} from '../../domain/guest/choose.js'
import {namelessHint} from '../../domain/guest/nameless.js'
import {nodeNotFound} from '../../domain/node/node.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, prose, sentences, type Advice} from '../../domain/text/advice.js'
import {didYouMean} from '../../domain/text/suggest.js'
import {Visibility} from '../access/visibility.js'
import {Service} from '../service.js'

/** A choice of guests. Selectors and `--all` only include templates if `templates` is set. */
interface Targets extends GuestChoice {
  readonly templates?: boolean
  /** Accept selectors that match no guest, instead of failing with `not-found`. */
  readonly allowEmpty?: boolean
  /** True if the command changes nothing, so that a misspelled exclusion does no harm. */
  readonly isReadOnly?: boolean
}

/**
 * Result for one guest. `changed: false`: it already had the requested state. `task` is absent if nothing had to be done; without
 * waiting there is only `upid`.
 */
export interface GuestChange extends GuestOnNode {
  readonly status: string
  readonly changed: boolean
  readonly upid?: string
  readonly task?: TaskReport
}

/** Finds guests. Without a type, VMs and containers are searched; if both have a guest with the same name, this is a conflict. */
export class GuestService extends Service {
  private readonly visibility = this.pve.service(Visibility)

  /**
   * The guests that match the selectors, sorted by VMID. Selectors need the current state of the guests; without them, one
   * request is enough.
   */
  list(type: GuestType | undefined, selectors: readonly string[] = []): ResultAsync<Guest[], Failure> {
    return this.listAmong(type, selectors).map(({guests}) => guests)
  }

  /** The guests on a node, or all of them if no node is given. Fails with `not-found` for an unknown node. */
  onNode(guests: readonly Guest[], node: string | undefined): ResultAsync<Guest[], Failure> {
    const found = guests.filter((guest) => node === undefined || guest.node === node)
    if (node === undefined || found.length > 0) return okAsync(found)
    return this.cluster
      .resources('node')
      .andThen(({nodes}) => (nodes.some((known) => known.node === node) ? ok(found) : err(nodeNotFound(node, nodes))))
  }

  /** Like `list`, but also returns all other guests, which are needed to tell whether a name is unique. */
  listAmong(
    type: GuestType | undefined,
    selectors: readonly string[] = [],
    {allowsEmptyPattern = false} = {},
  ): ResultAsync<{readonly guests: Guest[]; readonly all: readonly Guest[]}, Failure> {
    return combineSelectors(selectors, {allowsEmptyPattern}).asyncAndThen((matches) =>
      (selectors.length === 0 ? this.cluster.resources('vm') : this.cluster.current({}))
        .andThrough(({nodes}) => (allowsEmptyPattern ? ok() : checkExcludedNodes(selectors, nodes)))
        .andThrough(({guests}) => this.visibility.checkSelectors(selectors, guests))
        .map(({guests: all}) => ({
          guests: all.filter((guest) => matchesType(guest, type) && matches(guest)).sort(byVmid),
          all,
        }))
        .andThrough(({guests}) => (allowsEmptyPattern ? ok() : checkExcludedNames(selectors, guests))),
    )
  }

  /** Finds one guest by name or VMID. */
  find(type: GuestType | undefined, nameOrId: string): ResultAsync<Guest, Failure> {
    return this.cluster.current({type, names: [nameOrId]}).andThen(({guests}) =>
      resolveGuest(guests, type, nameOrId)
        .asyncMap((guest) => Promise.resolve(guest))
        .orElse((missing) => this.visibility.explain<Guest>(missing, guests.length)),
    )
  }

  /** The guests that a command applies to, without duplicates. Selected guests are sorted by VMID. */
  select(type: GuestType | undefined, targets: Targets): ResultAsync<Guest[], Failure> {
    if (targets.names.length === 0 && targets.selectors.length === 0 && !targets.all) {
      return failAsync('usage', `missing ${guestNoun(type)}`, {hint: 'Use a name or VMID, -l/--selector, or --all'})
    }

    return checkSingleSelection(targets)
      .andThrough(({selectors}) => combineSelectors(selectors))
      .asyncAndThen(({names}) => this.cluster.current({type, ...(names.length > 0 && {names})}))
      .andThrough(({nodes}) => checkExcludedNodes(targets.selectors, nodes))
      .andThrough(({guests}) => this.visibility.checkSelectors(targets.selectors, guests))
      .andThrough(({guests}) => (targets.isReadOnly ? ok() : checkMisspelledExclusions(targets.selectors, guests)))
      .andThen(({guests}) =>
        choose(guests, type, targets)
          .asyncMap((chosen) => Promise.resolve(chosen))
          .orElse((missing) => this.visibility.explain<Guest[]>(missing, guests.length)),
      )
  }
}

/**
 * Reports the status as `unknown` if the server does not respond after a successful change. Passes on any other
 * failure.
 */
export function orUnknown(failed: Failure): Result<string, Failure> {
  return isOutcomeUnknown(failed) ? ok('unknown') : err(failed)
}

export function guestChange(guest: Guest, status: string, changed: boolean): GuestChange {
  return {...guestRef(guest), node: guest.node, status, changed}
}

/** The named guests, or those that match the selectors or `--all`. */
function choose(guests: readonly Guest[], type: GuestType | undefined, targets: Targets): Result<Guest[], Failure> {
  const selector: Result<Selector, Failure> =
    targets.selectors.length === 0 ? ok(() => targets.all) : parseSelector(targets.selectors)
  const named = (name: string): Result<Guest, Failure> =>
    resolveGuest(guests, type, name).mapErr((failed) =>
      name === 'all' ? {...failed, hint: `To choose all ${guestNoun(type)}s: --all`} : failed,
    )
  return Result.combine([Result.combine(targets.names.map(named)), selector]).andThen(([chosen, matches]) => {
    const desired = (guest: Guest): boolean => targets.templates === true || !guest.template
    const selected = guests.filter((guest) => matchesType(guest, type) && desired(guest) && matches(guest)).sort(byVmid)
    if (targets.selectors.length > 0 && selected.length === 0 && targets.allowEmpty !== true) {
      return err(noMatch(type, targets.selectors))
    }

    return ok([...new Map([...chosen, ...selected].map((guest) => [guest.vmid, guest])).values()])
  })
}

/** The `not-found` failure for selectors that match no guest. */
export function noMatch(type: GuestType | undefined, selectors: readonly string[]): Failure {
  return failure('not-found', `no ${guestNoun(type)} matches ${selectors.join(',')}`, {
    hint: prose`See: ${listCommand(type)}`,
    details: {selectors},
  })
}

/**
 * Finds one guest by name or VMID. Fails with `not-found` if no guest of this type matches, and with `ambiguous-name`
 * if several do.
 */
export function resolveGuest(
  guests: readonly Guest[],
  type: GuestType | undefined,
  nameOrId: string,
): Result<Guest, Failure> {
  const noun = guestNoun(type)
  const found = findGuestsByName(guests, nameOrId)
  const own = found.filter((guest) => matchesType(guest, type))
  const [guest, another] = own
  // The type of guest can decide between two equal names, but not between a name and another guest's VMID.
  if (guest !== undefined && found.length > 1 && found.some(({vmid}) => vmid === vmidIn(nameOrId))) {
    return err(ambiguousGuest(nameOrId, found))
  }

  if (another !== undefined) return err(ambiguousGuest(nameOrId, own, type))
  if (guest !== undefined) return ok(guest)

  const [other] = found
  if (other !== undefined) {
    return fail('not-found', `"${nameOrId}" is a ${guestNoun(other.type)}, not a ${noun}`, {
      hint: prose`See: ${homelab`proxmox ${commandTopic(other.type)} show ${nameOrId}`}`,
      details: {reason: 'other-guest-type', name: nameOrId, vmid: other.vmid, type: other.type},
    })
  }

  const names = guests.flatMap((g) => (matchesType(g, type) && g.name !== undefined ? [g.name] : []))
  const nameless = vmidIn(nameOrId) === undefined ? namelessHint(guests, type) : undefined
  return fail('not-found', `${noun} "${nameOrId}" not found`, {
    hint: prose`${didYouMean(nameOrId, names)}${sentences(nameless, prose`See: ${listCommand(type)}`)}`,
    details: {name: nameOrId},
    ...(nameless !== undefined && {isDefinite: false}),
  })
}

function listCommand(type: GuestType | undefined): Advice {
  return homelab`proxmox ${type === undefined ? 'guest' : commandTopic(type)} list`
}

function matchesType(guest: Guest, type: GuestType | undefined): boolean {
  return type === undefined || guest.type === type
}
