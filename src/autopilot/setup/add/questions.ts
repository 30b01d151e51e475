import fs from 'node:fs'
import type {Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Typed} from '../../../cli/ask-missing.js'
import type {Answers, Question} from '../../../cli/terminal/questions.js'
import type {AppEnvironment} from '../../../config/locations.js'
import {webAddress} from '../../core/settings/fields.js'
import {destinationName, parseDestination} from './copy.js'
import {checkWritable, localPath} from './folders.js'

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

export function rootQuestion(environment: AppEnvironment): Question {
  return {
    ...typedAnswer,
    key: '--root',
    ask: 'Folder to store file backups in, e.g. /mnt/backups:',
    check: (text) => problemOf(checkWritable(localPath(text, environment))),
  }
}

export function destinationQuestion(key: string, environment: AppEnvironment): Question {
  return {
    ...typedAnswer,
    key,
    ask: 'Folder or restic URL for the copies, e.g. /mnt/usb:',
    check: (text) => problemOf(parseDestination(text, environment)),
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

/**
 * Returns the prompts of `autopilot add copy`. If the destination was given on the command line, nothing is asked and
 * defaults are used.
 */
export function copyQuestions(typed: Typed, environment: AppEnvironment): Question[] {
  if (typed.args['destination'] !== undefined) return []
  const parsed = (answers: Answers) => parseDestination(answers['destination']?.[0] ?? '', environment)
  const isFolder = (answers: Answers): boolean => parsed(answers).unwrapOr(undefined)?.key === 'root'
  const questions: Question[] = [
    destinationQuestion('destination', environment),
    {...removableQuestion, when: isFolder},
    {
      key: '--encrypt',
      ask: 'Encrypt the copies?',
      when: isFolder,
      choices: () => [
        {value: '', text: 'No', details: 'anyone who has the disk can read the copies'},
        {value: 'yes', text: 'Yes', details: 'restoring needs the restic password in your printed recovery kit'},
      ],
    },
    {
      ...typedAnswer,
      key: '--name',
      ask: 'Destination name:',
      usual: (answers) => parsed(answers).map(destinationName).unwrapOr(undefined),
    },
  ]
  return unanswered(questions, typed)
}

function problemOf(result: Result<unknown, Failure>): string | undefined {
  return result.isErr() ? result.error.message : undefined
}
