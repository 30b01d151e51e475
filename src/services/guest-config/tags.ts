import {ResultAsync, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {editTags, type TagEdit} from '../../domain/guest-config/tags.js'
import {parseTags, type Guest} from '../../domain/guest.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import type {ApplyOptions} from '../operation/plan.js'
import {Service} from '../service.js'
import {ConfigService, type ConfigChange, type ConfigPlan} from './config.js'

/** A tag, and the guests that have it. */
export interface TagUse {
  readonly tag: string
  readonly count: number
  /** Names of the guests, or VMIDs if they have no name, sorted by VMID. */
  readonly guests: readonly string[]
}

/** Maximum number of attempts if other users keep changing the tags. */
const ATTEMPTS = 8

/** Reads and changes the tags of guests. */
export class TagService extends Service {
  private readonly configs = this.pve.service(ConfigService)

  /** Plans a change of tags. If another user changes the tags at the same time, the change is repeated with the new tags. */
  plan(guest: Guest, edit: TagEdit): ResultAsync<ConfigPlan, Failure> {
    return this.planOnce(guest, edit).map((first) => ({
      ...first,
      apply: (options) => new ResultAsync(this.applyUntilDone(guest, edit, first, options)),
    }))
  }

  private planOnce(guest: Guest, edit: TagEdit): ResultAsync<ConfigPlan, Failure> {
    return this.configs.read(guest).andThen((reading) => {
      const tags = editTags(parseTags(String(reading.values.tags ?? '')), edit)
      return this.configs.planFor(
        reading,
        tags.length === 0 ? {set: {}, delete: ['tags']} : {set: {tags: tags.join(';')}},
      )
    })
  }

  private async applyUntilDone(
    guest: Guest,
    edit: TagEdit,
    first: ConfigPlan,
    options: ApplyOptions,
  ): Promise<Result<ConfigChange, Failure>> {
    let done = await first.apply(options)
    for (let attempt = 2; attempt <= ATTEMPTS; attempt++) {
      if (!(done.isErr() && done.error.kind === 'digest-changed') || options.signal?.aborted === true) break

      await this.clock.sleep(50 * attempt * this.clock.random(), options.signal)
      done = await this.planOnce(guest, edit).andThen((plan) => plan.apply(options))
    }

    return done
  }
}

/** The tags of these guests, the most frequent first. */
export function tagUses(guests: readonly Guest[]): TagUse[] {
  const users = new Map<string, string[]>()
  for (const {tags, name, vmid} of guests) {
    for (const tag of tags) users.set(tag, [...(users.get(tag) ?? []), name ?? String(vmid)])
  }

  return [...users]
    .map(([tag, names]) => ({tag, count: names.length, guests: names}))
    .sort((a, b) => b.count - a.count || naturalOrder(a.tag, b.tag))
}
