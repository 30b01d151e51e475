import type {Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'

/** A Compose service that gets another tag. `from` and `to` are full image names. */
export interface ImageMove {
  readonly part: string
  readonly from: string
  readonly to: string
}

export interface ChangedLine {
  readonly file: string
  readonly line: number
  /** The setting with the tag. The rest of its line is left out, because that may hold a secret. */
  readonly before: string
  readonly after: string
}

export interface TagChange {
  readonly images: readonly ImageMove[]
  readonly lines: readonly ChangedLine[]
}

export interface TagPlan extends TagChange {
  /** The SHA-256 of each Compose file and env file when the plan was made, by path. */
  readonly checksums: Readonly<Record<string, string>>
}

export interface TagSearch {
  /** Absent if no tag can move. */
  readonly plan?: TagPlan
  /** Why images keep their tags, although there may be newer ones. */
  readonly obstacles: readonly Failure[]
}

/** Returns the tags that an image may move to, the newest first. */
export type TagOffers = (image: string) => PromiseLike<Result<readonly string[], Failure>>

/** Changes the image tags in the files of a project. Every method fails with `refused` for a distrusted project. */
export interface TagEditor {
  /** Chooses the new tags, and changes nothing. */
  search(offers: TagOffers): PromiseLike<Result<TagSearch, Failure>>
  /** Lets the updater pull and examine the planned images. Fails with `refused` if a file has changed since the plan. */
  prepare(plan: TagPlan): PromiseLike<Result<void, Failure>>
  /** Writes the tags that are not written yet. Fails with `refused` if their file has changed since the plan. */
  write(plan: TagPlan): PromiseLike<Result<void, Failure>>
  /** True if a file has one of the new tags. */
  isWritten(change: TagChange): PromiseLike<Result<boolean, Failure>>
  /** Puts back the old tags where the new ones still are. Other edits of the files stay. */
  revert(change: TagChange): PromiseLike<Result<void, Failure>>
}

export function changedLineText({after, before, file, line}: ChangedLine): string {
  return `line ${line} of ${file}: ${before} -> ${after}`
}
