/** Decides which images of a project move to which tags. No I/O. */

import {err, ok, Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../../../../domain/failure.js'
import {compareNumbers, numbersIn} from '../../../../../domain/image/tag-version.js'
import type {EngineName} from '../../../../core/settings/database.js'
import type {ImageMove} from '../../../../core/settings/tag-change.js'
import {repositoryName} from '../../image-identity.js'
import {editFor, isLinked, nameOf, type Edit, type Piece} from './source.js'

/** A Compose service, with what is known about its image. */
export interface Candidate {
  readonly name: string
  /** Absent for an image that is never pulled. */
  readonly image: string | undefined
  /** Absent if the place of the image name is unknown. */
  readonly pieces: readonly Piece[] | undefined
  /** The tags that it may move to, the newest first. */
  readonly offered: readonly string[]
  /** False if it moves only along with another service, because it does not run. */
  readonly isRunning: boolean
  /** The database servers that have their files in one of the mounts. */
  readonly engines: readonly EngineName[]
}

interface Choice {
  readonly moves: ImageMove[]
  readonly edits: Edit[]
}

const DATABASE_IMAGE = /(?:^|\/)(?:postgres(?:ql)?|postgis|pgvector|pgvecto-rs|timescaledb(?:-ha)?)$/
/** For these servers, 10.6 to 10.11 or 8.0 to 8.4 is a major upgrade too. */
const TWO_PART_MAJOR = /(?:^|\/)(?:mariadb|mysql(?:-server)?|percona(?:-server)?|mongo(?:db)?)$/

/**
 * Moves each image to its newest tag that nothing prevents. The obstacles say why a newer one was left out.
 * @param mountVariables the variables that name a mount or a volume
 */
export function chooseTags(
  candidates: readonly Candidate[],
  mountVariables: ReadonlySet<string>,
): Choice & {readonly obstacles: Failure[]} {
  const moves: ImageMove[] = []
  const edits: Edit[] = []
  const obstacles = new Map<string, Failure>()
  for (const candidate of candidates.filter(({isRunning}) => isRunning)) {
    const {image = '', name, offered} = candidate
    for (const tag of offered) {
      if (moves.some(({part}) => part === name)) break

      const choice = moveTogether(candidate, `${repositoryName(image)}:${tag}`, candidates, mountVariables)
      if (choice.isErr()) {
        obstacles.set(choice.error.message, choice.error)
        // Whoever asks for the next major version of a database must not get another one instead.
        if (differsInFirst(1, image, tag) && isDatabase(candidate)) break
      } else if (!choice.value.moves.some(({part}) => moves.some((move) => move.part === part))) {
        moves.push(...choice.value.moves)
        edits.push(...choice.value.edits)
      }
    }
  }

  return {moves, edits, obstacles: [...obstacles.values()]}
}

/** True if a tag is a major step for some database server. */
export function mayBeMajorStep(image: string, tag: string): boolean {
  return differsInFirst(2, image, tag)
}

export function digestRefusal(name: string): Failure {
  return failure('refused', `the image of ${name} is pinned by digest, so its tag is not changed`, {
    hint: 'Remove the digest, or change the tag and the digest yourself',
  })
}

/** Moves one image, and all that get their tag from the same place. */
function moveTogether(
  leader: Candidate,
  wanted: string,
  all: readonly Candidate[],
  mountVariables: ReadonlySet<string>,
): Result<Choice, Failure> {
  const edit = leader.pieces && editFor(leader.pieces, wanted)
  if (edit === undefined) {
    return fail('refused', `cannot find the one place that sets the tag of ${leader.name}, to change it to ${wanted}`, {
      hint: "Set the whole version in the project's own Compose file or env file, or change it yourself",
    })
  }

  const {text, variable} = edit.piece
  if (variable !== undefined && mountVariables.has(variable)) {
    return fail(
      'refused',
      `${variable} sets the tag of ${leader.name} and also names a mount, so ${wanted} would not find its data`,
      {
        hint: 'Write the name of that mount without the variable, or give the tag a variable of its own',
      },
    )
  }

  // A file that was not read may use the variable too.
  const mayShare = ({image, pieces}: Candidate): boolean =>
    pieces?.some((piece) => isLinked(piece, edit.piece)) ?? (variable !== undefined && image?.includes(text) === true)
  const members = all.filter((candidate) => mayShare(candidate))
  const linked = members.flatMap(({pieces = []}) => pieces.filter((piece) => isLinked(piece, edit.piece)))
  return Result.combine(members.map((member) => moveOf(member, edit, leader))).map((moves) => ({
    moves,
    edits: linked.map((piece) => ({piece, text: edit.text})),
  }))
}

function moveOf(member: Candidate, edit: Edit, leader: Candidate): Result<ImageMove, Failure> {
  const {image: from, name, offered, pieces = []} = member
  if (from?.includes('@')) return err(digestRefusal(name))

  const to = nameOf(pieces, [edit])
  if (from === undefined || !offered.includes(tagOf(to))) {
    const source = edit.piece.variable ?? 'one line'
    const message = `${leader.name} and ${name} get their tags from ${source}, and ${name} cannot move to ${edit.text}`
    return fail('refused', message, {hint: 'Wait until both images have that version, or give each its own tag'})
  }

  if (isDatabase(member) && differsInFirst(numbersOfMajor(member), from, tagOf(to))) {
    return fail('refused', `${name} has a database, whose files may not work with the new major version ${to}`, {
      hint: "Follow the database's upgrade notes, and change the tag yourself",
    })
  }

  return ok({part: name, from, to})
}

/** Returns how many numbers make up the major version of a database server. */
function numbersOfMajor({engines, image = ''}: Candidate): number {
  return engines.includes('mysql') || TWO_PART_MAJOR.test(repositoryName(image)) ? 2 : 1
}

function isDatabase({engines, image = ''}: Candidate): boolean {
  return engines.length > 0 || [DATABASE_IMAGE, TWO_PART_MAJOR].some((names) => names.test(repositoryName(image)))
}

function tagOf(image: string): string {
  return image.slice(repositoryName(image).length + 1)
}

/** True if a tag begins with other numbers than that of an image. */
function differsInFirst(count: number, image: string, tag: string): boolean {
  return compareNumbers(numbersIn(tagOf(image)).slice(0, count), numbersIn(tag).slice(0, count)) !== 0
}
