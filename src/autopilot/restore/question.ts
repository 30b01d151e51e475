import {isDeletion} from '../backup/catalog/findings.js'
import {quotedPath} from '../backup/changes/wording.js'
import {optionsOf, type Choice, type Question} from './choice.js'
import type {Problem} from './problems.js'

/** One answer to the question which backup to restore. */
export interface BackupOption {
  readonly choice: Choice
  readonly text: string
  /** True if this backup goes to a new folder, because putting back missing files would not repair its loss. */
  readonly toFolder: boolean
}

interface QuestionTexts {
  /** The skipped backups, and one sentence for each doubt. */
  readonly reasons: readonly string[]
  /** The date and the contents of each backup, oldest first. */
  readonly options: readonly BackupOption[]
}

/**
 * Words a question for the terminal and the dashboard.
 * @param dateOf formats a time in ms since 1970
 * @param isMissingOnly true if the request names no target, so that it would only put back missing files
 */
export function questionTexts(
  question: Question,
  dateOf: (time: number) => string,
  isMissingOnly = false,
): QuestionTexts {
  const {backup, doubts} = question.selected
  const reasons = doubts.map(({message, noticedAt}) =>
    noticedAt === undefined
      ? `The backup of ${dateOf(backup.time)} has a problem: ${message}.`
      : `${message}, noticed on ${dateOf(noticedAt)}.`,
  )
  const keys = new Set(optionsOf(question).flatMap((choice) => choice.doubts.map(({key}) => key)))
  const where = ({subject}: Problem) => (keys.size > 1 && subject !== undefined ? ` in ${quotedPath(subject)}` : '')
  const offerFor = ({key, kind}: Problem) =>
    question.offers.findLast((offer) => !offer.doubts.some((own) => own.kind === kind && own.key === key))
  const options = optionsOf(question).map((choice) => {
    const avoided = doubts.filter((doubt) => offerFor(doubt) === choice)
    const contents = new Set([
      ...avoided.map((doubt) => phrases(doubt).before + where(doubt)),
      ...choice.doubts.map((doubt) => phrases(doubt).after + where(doubt)),
    ])
    const toFolder = isMissingOnly && avoided.some(({kind, loss}) => kind === 'loss' && !isDeletion(loss))
    if (toFolder) contents.add('into a new folder')
    return {choice, text: [dateOf(choice.backup.time), ...contents].join(', '), toFolder}
  })
  return {reasons: [...question.skipped, ...reasons], options}
}

/** Describes a backup from before a doubt, and one that has it. */
function phrases({component, kind, loss}: Problem): {before: string; after: string} {
  if (kind === 'test') return {before: 'with no failed restore test', after: 'which failed its restore test'}
  if (kind !== 'loss') {
    const name = component?.name ?? 'data'
    return {before: `with ${name} from before the problem`, after: `with ${name} missing or incomplete`}
  }

  if (loss === undefined || loss.files === 1) {
    return {before: 'with the data from before the loss', after: 'with the data as it was after the loss'}
  }

  const {files, how} = loss
  const after = how === 'lost' ? `without the ${files} lost files` : `with the ${files} files ${how}`
  return {before: `before the ${files} files were ${how}`, after}
}
