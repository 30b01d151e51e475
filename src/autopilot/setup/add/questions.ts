import fs from 'node:fs'
import type {Result} from 'neverthrow'
import type {Typed} from '../../../cli/ask-missing.js'
import type {Answers, Choice, Question} from '../../../cli/terminal/questions.js'
import type {AppEnvironment} from '../../../config/locations.js'
import type {Failure} from '../../../domain/failure.js'
import {sentences} from '../../../domain/text/advice.js'
import {localPath} from '../../core/programs/paths.js'
import {resticReports} from '../../core/programs/restic-messages.js'
import {webAddress} from '../../core/settings/fields.js'
import {destinationName} from './copy.js'
import {parseDestination} from './destination.js'
import {diskChoices} from './disks.js'

/** The address of the public ntfy notification server. */
export const PUBLIC_NTFY = 'https://ntfy.sh'

/** Makes a prompt ask for free text instead of showing a list of choices. */
export const typedAnswer = {choices: () => []}

/** Drops the prompts whose answers were already given on the command line. */
export function unanswered(questions: readonly Question[], {args, flags}: Typed): Question[] {
  return questions.filter(({key}) => (key.startsWith('--') ? flags[key.slice(2)] : args[key]) === undefined)
}

/**
 * Returns the prompt for a folder to back up.
 * @param isLocal false if the folder is on an SSH host, so that it cannot be checked while the user types
 */
export function folderQuestion(key: string, environment: AppEnvironment, isLocal = true): Question {
  return {
    ...typedAnswer,
    key,
    ask: 'Folder to back up:',
    check: (text) => (!isLocal || fs.existsSync(localPath(text, environment)) ? undefined : `${text} does not exist`),
  }
}

/** Returns why a destination cannot be used, or undefined if it can. */
type Refusal = NonNullable<Question['refusal']>

const OTHER = '?other'

/** Returns a list of destinations, and the prompt for a destination that the list lacks. Both set `key`. */
function destinationQuestions(
  key: string,
  list: {readonly ask: string; choices(answers: Answers): Promise<readonly Choice[]>},
  other: {readonly text: string; readonly ask: string},
  refusal: Refusal,
): Question[] {
  const chosen = (answers: Answers): string | undefined => answers[`?${key}`]?.[0]
  return [
    {
      key: `?${key}`,
      ask: list.ask,
      when: (answers) => answers[key] === undefined,
      choices: async (answers) => [...(await list.choices(answers)), {value: OTHER, text: other.text}],
      refusal: async (answer, answers) => (answer === OTHER ? undefined : refusal(answer, answers)),
    },
    {key, when: (answers) => ![undefined, OTHER].includes(chosen(answers)), follows: (answers) => [chosen(answers)!]},
    {...typedAnswer, key, ask: other.ask, when: (answers) => chosen(answers) === OTHER, refusal},
  ]
}

/** Returns the prompts for `--root`. */
export function rootQuestions(refusal: Refusal): Question[] {
  const list = {ask: 'Where do you want to store the backups of files?', choices: () => diskChoices([])}
  const other = {text: 'Another folder, or a server', ask: 'Folder for the backups, e.g. ~/backups, or a restic URL:'}
  return destinationQuestions('--root', list, other, refusal)
}

/** Returns the prompts for the destination of copies. */
export function copyDestinationQuestions(
  key: string,
  choices: (answers: Answers) => Promise<readonly Choice[]>,
  refusal: Refusal,
): Question[] {
  const list = {ask: 'Where do you want to keep a second copy?', choices}
  const other = {text: 'Another folder, or a server', ask: 'Folder or restic URL, e.g. sftp:me@nas:/copies:'}
  return destinationQuestions(key, list, other, refusal)
}

/** Formats a failure as the reason for asking a question again. A repository's password is asked for later. */
export function refusalOf(result: Result<unknown, Failure>): string | undefined {
  if (result.isOk() || resticReports(result.error, 'wrong-password')) return undefined
  return String(sentences(result.error.message, result.error.hint))
}

export function encryptQuestion(noun: 'backups' | 'copies'): Question {
  return {
    key: '--encrypt',
    ask: `Encrypt the ${noun}?`,
    choices: () => [
      {value: '', text: 'No', details: `anyone who has the disk can read the ${noun}`},
      {value: 'yes', text: 'Yes', details: 'needs restic; only your printed recovery kit opens them elsewhere'},
    ],
  }
}

export const removableQuestion: Question = {
  key: '--removable',
  ask: 'Is the disk always connected?',
  choices: () => [
    {value: '', text: 'Always', details: 'a disconnected disk is reported as a problem'},
    {value: 'yes', text: 'Only sometimes', details: 'you get an alert when the newest copy on the disk is too old'},
  ],
}

/** True for the base URL of an ntfy server. ntfy cannot be hosted under a subpath, so a path would be a topic. */
export function isNtfyServer(text: string): boolean {
  return webAddress.safeParse(text).success && !/[?#@]/.test(text) && new URL(text).pathname === '/'
}

export function ntfyServerQuestion(key: string): Question {
  return {
    ...typedAnswer,
    key,
    ask: 'ntfy server (press Enter, or type the URL of your own):',
    usual: () => PUBLIC_NTFY,
    check: (text) =>
      isNtfyServer(text) ? undefined : 'enter a URL without a topic or login, such as https://ntfy.lan',
  }
}

/** Returns the prompts of `autopilot add copy`, for a command line without a destination. */
export function copyQuestions(
  typed: Typed,
  destinations: readonly Choice[],
  refusal: Refusal,
  environment: AppEnvironment,
): Question[] {
  const parsed = (answers: Answers) => parseDestination(answers['destination']?.[0] ?? '', environment)
  const isFolder = (answers: Answers): boolean => parsed(answers).unwrapOr(undefined)?.key === 'root'
  const hasRepository = (answers: Answers): boolean => parsed(answers).unwrapOr(undefined)?.repository !== undefined
  const questions: Question[] = [
    ...copyDestinationQuestions('destination', async () => destinations, refusal),
    {...removableQuestion, when: isFolder},
    {...encryptQuestion('copies'), when: (answers) => isFolder(answers) && !hasRepository(answers)},
    {
      ...typedAnswer,
      key: '--name',
      ask: 'Destination name:',
      usual: (answers) => parsed(answers).map(destinationName).unwrapOr(undefined),
    },
  ]
  return unanswered(questions, typed)
}
