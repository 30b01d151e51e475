import {err, ok, type Result} from 'neverthrow'
import {failure, type Failure} from '../failure.js'
import {parseTags} from '../guest.js'

/** A change to the tags of a guest. */
export type TagEdit =
  | {readonly kind: 'add' | 'remove' | 'set'; readonly tags: readonly string[]}
  | {readonly kind: 'rename'; readonly from: string; readonly to: string}

const TAG = /^\w[\w.+-]*$/

/**
 * Parses tags: several arguments, or several tags separated by commas, without duplicates.
 * @returns a `usage` failure that names the first invalid tag
 */
export function readTags(words: readonly string[]): Result<string[], Failure> {
  const tags = [...new Set(words.flatMap((word) => parseTags(word)))]
  const bad = tags.find((tag) => !TAG.test(tag))
  if (bad === undefined && tags.length > 0) return ok(tags)
  return err(
    bad === undefined
      ? failure('usage', 'no tag given', {hint: 'Add one or more, e.g. prod or prod,backup'})
      : failure('usage', `invalid tag "${bad}"`, {
          hint: 'Use letters, digits, _, -, + and .; start with a letter, a digit or _',
          details: {field: 'tag', value: bad},
        }),
  )
}

/** Applies a change to a list of tags. New tags are added at the end, without duplicates. */
export function editTags(now: readonly string[], edit: TagEdit): string[] {
  switch (edit.kind) {
    case 'add':
      return [...new Set([...now, ...edit.tags])]
    case 'set':
      return [...edit.tags]

    case 'remove': {
      const gone = new Set(edit.tags.map((tag) => knownAs(now, tag)))
      return now.filter((tag) => !gone.has(tag))
    }

    case 'rename': {
      const old = knownAs(now, edit.from)
      return [...new Set(now.map((tag) => (tag === old ? edit.to : tag)))]
    }
  }
}

/** A tag in the guest's spelling. If there is no exact match, upper and lower case are equal, which is the default in Proxmox VE. */
function knownAs(now: readonly string[], tag: string): string {
  return now.includes(tag) ? tag : (now.find((other) => other.toLowerCase() === tag.toLowerCase()) ?? tag)
}
