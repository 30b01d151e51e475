import {createHash} from 'node:crypto'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'

/** The checksum that a file is verified against, or else the URL that it comes from. */
type Source = string | {readonly algorithm: string; readonly value: string}

const TAG_DIGITS = 16
const TAG_IN_NAME = new RegExp(String.raw`-((?:url|md5|sha\d+)-[\da-f]{${TAG_DIGITS}})\.\w+$`, 'i')

/** Identifies a source in a file name: `sha256-9f86d081884c7d65`, or `url-` and a hash of the URL. */
export function sourceTag(source: Source): string {
  if (typeof source !== 'string') return `${source.algorithm}-${source.value.slice(0, TAG_DIGITS)}`
  return sourceTag({algorithm: 'url', value: createHash('sha256').update(source).digest('hex')})
}

/**
 * Adds the source to a file name without its extension. The API cannot hash a stored file, so only this name shows
 * that an image may be reused. The tag comes last, where a hostile stem cannot imitate it.
 */
export function withSource(stem: string, source: Source): string {
  return `${stem}-${sourceTag(source)}`
}

/** Fails with `refused` if a file name ends with the tag of another source, because later commands would trust it. */
export function checkSourceTag(name: string, source: Source | undefined): Result<void, Failure> {
  const tag = TAG_IN_NAME.exec(name)?.[1]
  if (tag === undefined || (source !== undefined && tag === sourceTag(source))) return ok()
  return fail('refused', `cannot store the file as ${name}: "${tag}" is reserved for an image from that source`, {
    hint: 'Choose another name with --name',
    details: {field: 'name', value: name},
  })
}
