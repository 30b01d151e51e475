import {shellLine} from '../../domain/text/shell-words.js'
import {CLUSTER, serviceOf, type Monitored} from '../settings/monitored.js'
import type {GoodNewsEvent, NextStep, ProblemEvent, Severity, Topic} from '../settings/notification.js'

interface AlertText {
  /** The service, node or other subject of the alert. The title starts with this name. */
  readonly name: string
  /** The part of the alert title after the name, such as `backup failed`. Default: the standard title of the event. */
  readonly title?: string
  /** The reason for the alert. The problem's start time and a suggested command are appended when the alert is sent. */
  readonly body: string
  /**
   * The category of the problem that this alert is about. By default, it is determined by the alert's event. An alert
   * about a resolved problem sets this to say which kind of problem has ended.
   */
  readonly topic?: Topic
  /** A stable ID for a problem whose display name can change. By default, the name is the ID. */
  readonly id?: string
  /** When the problem began or was resolved, in ms since 1970. Default: now. */
  readonly since?: number
}

export interface ProblemAlert extends AlertText {
  readonly event: ProblemEvent
  readonly nextStep: NextStep
  /** The alert's severity. By default, it is determined by the event. */
  readonly severity?: Severity
  /**
   * A consequence of the problem, such as missed backups. It is repeated in reminders and in the recovery notification.
   */
  readonly impact?: string
  /**
   * The node or other dependency whose outage caused this problem, such as `node pve2`. The alert is postponed until
   * that outage is over.
   */
  readonly outage?: string | undefined
}

/** A success, recovery or summary. Good news always has the severity `info`. */
export interface GoodNews extends AlertText {
  readonly event: GoodNewsEvent
  readonly nextStep?: NextStep
}

/**
 * An alert that can be queued for sending. The type requires every alert about a problem to suggest a command to run.
 */
export type Alert = GoodNews | ProblemAlert

/**
 * Builds the command suggestion for an alert, such as `To see more: homelab doctor`. Every word is quoted for the
 * shell, so names from servers are safe.
 */
export function nextStep(purpose: string, ...words: readonly string[]): NextStep {
  return `${purpose}: ${shellLine(['homelab', ...words])}` as NextStep
}

/** Returns the command that diagnoses a failed health check. */
export function healthStep(subject: Monitored): NextStep {
  const service = serviceOf(subject)
  if (service !== undefined) return nextStep('To see more', 'autopilot', 'check', service)
  if (CLUSTER.has(subject.kind)) return nextStep('To see more', 'doctor')
  if (subject.kind === 'folder') return nextStep('To see more', 'autopilot', 'estimate')
  return nextStep('To see more', 'autopilot', subject.kind === 'internet' ? 'check' : 'validate')
}

/** Returns the alert for a state database that cannot be read or written. */
export function stateAlert(body: string): ProblemAlert {
  const step = nextStep('To check the result', 'autopilot', 'status')
  return {event: 'disk_space_warning', name: 'state of the autopilot', title: 'cannot be saved', body, nextStep: step}
}

/**
 * Matches one shell argument, either plain or in single quotes. Punctuation at the end of a plain argument is treated
 * as part of the surrounding sentence.
 */
const WORD = String.raw`(?:[\w@%+=:,./-]*[\w@%+=/-]|'[^'\n]*'(?:\\''[^'\n]*')*)`
const SINGLE_COMMAND = new RegExp(String.raw`^: homelab(?: ${WORD})+(?=$|\n|\.(?:\s|$))`)

/**
 * Converts an error hint that was written for the terminal into alert text and one suggested command. The hint's first
 * suggestion is used if it is a single `homelab` command. All other sentences with `homelab` commands are dropped,
 * including pipes and loops. Never pass text from a server or guest, which could suggest a harmful command.
 */
export function splitAdvice(advice: string): {readonly explanations: string[]; readonly step?: NextStep} {
  // Extract only the first `homelab` command from the error hint. A later one could be part of a quoted file or guest
  // name.
  const start = advice.indexOf(': homelab ')
  const [command] = (start === -1 ? null : SINGLE_COMMAND.exec(advice.slice(start))) ?? []
  if (command === undefined) return {explanations: explanationsIn(advice)}
  const before = sentencesOf(advice.slice(0, start))
  const step = `${before.pop() ?? 'Run'}${command}` as NextStep
  const after = advice.slice(start + command.length).replace(/^\./, '')
  return {explanations: explanationsIn([...before, after].join('\n')), step}
}

function sentencesOf(text: string): string[] {
  return text.split(/\n|(?<=\.) (?=[A-Z])/).flatMap((sentence) => sentence.trim() || [])
}

function explanationsIn(text: string): string[] {
  return sentencesOf(text).filter((sentence) => !/\bhomelab [a-z]/.test(sentence))
}

/**
 * Returns the text and the suggested command for an alert about a failure. `fallback` is suggested if the failure's
 * hint does not contain a suitable command.
 */
export function describeFailure(
  {hint = '', message}: {readonly message: string; readonly hint?: string | undefined},
  fallback: NextStep,
): Pick<ProblemAlert, 'body' | 'nextStep'> {
  const {explanations, step = fallback} = splitAdvice(hint)
  return {body: [message, ...explanations].join('\n'), nextStep: step}
}
