import {ok, Result, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import type {Failure} from '../../domain/failure.js'
import {commandTopic, vmidIn, type Guest} from '../../domain/guest.js'
import {isNameUnknown, vmidsByNode} from '../../domain/guest/nameless.js'
import {resourceTitle, type Desired, type Resource} from '../../domain/resource/resource.js'
import type {ClusterReader} from '../../repositories/resource/reader.js'
import type {Plan} from '../operation/plan.js'
import {Service} from '../service.js'
import {ApplyService, type Applied, type Diff} from './apply.js'
import {guestIndex, unreachableGuests} from './guest/lookup.js'
import type {ApplySettings, ReplacementRecords} from './kind.js'
import {isGuest} from './kinds/checks.js'
import {requireSameCheckout} from './other-set.js'
import {inParallel, Readers} from './read.js'
import type {ResourceReport} from './report.js'
import {resourceKindOf} from './stages.js'

export interface Destroyed extends Applied {
  /** The guests that the files describe, but that their set has not created. */
  readonly kept: readonly ResourceReport[]
}

/** `destroy`: prunes a set as if all its files were gone. */
export class DestroyService extends Service {
  /** Fails like `ApplyService.plan`. */
  plan(
    desired: readonly Desired[],
    settings: ApplySettings & {readonly set: string},
  ): ResultAsync<Plan<Diff, Destroyed>, Failure> {
    return this.steps<Plan<Diff, Destroyed>>(async function* () {
      const reader = yield* this.pve.service(Readers).open()
      const guests = desired.filter(isGuest)
      const silent = yield* unrelatedGuests(reader, guests)
      const unrelated = new Set(silent.map(({vmid}) => String(vmid)))

      // The plan reports the guests that cannot be read.
      const described = guests.filter(({isAbsent}) => !isAbsent)
      const found = await inParallel(described, (guest) =>
        resourceKindOf(guest).read(reader, guest.id).unwrapOr(undefined),
      )
      const matched = described.map((guest, index) => ({desired: guest, present: found[index]}))
      yield* await requireSameCheckout(matched, {...settings, reader})

      const plan = yield* this.pve.service(ApplyService).plan([], {...settings, prune: true, unrelated})
      const kept = compact(found)
        .filter(({set}) => set !== settings.set)
        .map((guest) => keptReport(guest, settings.set))
      const warnings = silent.length === 0 ? [] : [uncheckedWarning(silent)]

      return ok({
        ...plan,
        warnings: [...plan.warnings, ...warnings],
        preview: {resources: [...plan.preview.resources, ...kept]},
        apply: (options) =>
          plan
            .apply(options)
            .andThrough(() => forgetAll(settings.replacements))
            .map((applied) => ({...applied, kept})),
      })
    })
  }
}

/** No later guest may get the grants of one that an interrupted replacement has deleted. */
function forgetAll(records: ReplacementRecords | undefined): Result<unknown, Failure> {
  return records?.list().andThen((all) => Result.combine(all.map(({vmid}) => records.of(vmid).remove()))) ?? ok()
}

/** The guests of silent nodes that the files do not name. Their marks cannot be read, so their names have to decide. */
function unrelatedGuests(reader: ClusterReader, described: readonly Desired[]): ResultAsync<Guest[], Failure> {
  return safeTry(async function* () {
    const {guests, unreachable} = yield* reader.once(guestIndex)
    const silent = yield* reader.once(unreachableGuests)
    const isRelated = ({type, vmid}: Guest) => {
      const guest = silent.find((other) => other.vmid === vmid)
      const ofType = described.filter(({kind}) => kind === commandTopic(type))
      if (ofType.some(({id}) => vmidIn(id) === vmid)) return true
      return guest !== undefined && (isNameUnknown(guest) || ofType.some((file) => mayHaveName(file, guest.name)))
    }

    return ok(guests.filter((guest) => unreachable.has(guest.vmid) && !isRelated(guest)))
  })
}

/** A group may have had more members than its file has now. */
function mayHaveName({document: {count, name: described}}: Desired, name = ''): boolean {
  const anyMember = (member: string) => member.replace(/^([^.]*)-\d+(?=\.|$)/, '$1-#')
  return described === name || (count !== undefined && anyMember(String(described)) === anyMember(name))
}

function uncheckedWarning(guests: readonly Guest[]): string {
  return `these guests stay, because the files do not name them and their nodes do not answer: ${vmidsByNode(guests)}`
}

function keptReport(guest: Resource, set: string): ResourceReport {
  const reason =
    guest.set === undefined
      ? 'no set of files has created it'
      : `it belongs to the set ${guest.set}, not to ${set} (see --set)`
  return {
    kind: guest.kind,
    id: guest.id,
    title: resourceTitle(guest),
    action: 'none',
    notes: [`is kept, because ${reason}`],
  }
}
