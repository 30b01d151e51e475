import {shellLine} from '../../domain/text/shell-words.js'
import {CLUSTER, serviceOf, type Monitored} from '../settings/monitored.js'
import type {GoodNewsEvent, NextStep, ProblemEvent, Severity, Topic} from '../settings/notification.js'

interface AlertText {
  /** The service, node or other subject of the alert. The title starts with this name. */
  readonly name: string
  /** The rest of the title, such as `backup failed`. Default: the title of the event. */
  readonly title?: string
  /** The reason for the alert. The outbox adds the start time and the next step. */
  readonly body: string
  /** Overrides the topic of the event, so that `service_recovered` can resolve a problem of any topic. */
  readonly topic?: Topic
  /** Identifies a problem whose name can change. Default: the name. */
  readonly id?: string
  /** When the problem or recovery began, in ms since 1970. Default: now. */
  readonly since?: number
}

export interface ProblemAlert extends AlertText {
  readonly event: ProblemEvent
  readonly nextStep: NextStep
  /** Default: the severity of the event. */
  readonly severity?: Severity
  /** A consequence, such as missed backups. Reminders and the recovery notification repeat it. */
  readonly impact?: string
  /** The monitored name of an outage that caused this problem, such as `node pve2`. The alert waits until that outage is over. */
  readonly outage?: string | undefined
}

/** A success, recovery or summary. Good news always has the severity `info`. */
export interface GoodNews extends AlertText {
  readonly event: GoodNewsEvent
  readonly nextStep?: NextStep
}

/** The only input that the outbox accepts. A problem without a next step does not compile. */
export type Alert = GoodNews | ProblemAlert

/** Returns a next step such as `To see more: homelab doctor`. Every word is quoted for the shell, so names from servers are safe. */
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

/** One word as `shellWord` writes it: plain, or in single quotes. Punctuation at the end of a plain word belongs to the sentence. */
const WORD = String.raw`(?:[\w@%+=:,./-]*[\w@%+=/-]|'[^'\n]*'(?:\\''[^'\n]*')*)`
const SINGLE_COMMAND = new RegExp(String.raw`^: homelab(?: ${WORD})+(?=$|\n|\.(?:\s|$))`)

/**
 * Splits advice for the terminal, such as the hint of a failure, into explanations and a next step. The first suggestion becomes the
 * step if it is a single `homelab` command. All other sentences with `homelab` commands are dropped, including pipes and loops.
 * Never pass text from a server or guest, which could suggest a harmful command.
 */
export function splitAdvice(advice: string): {readonly explanations: string[]; readonly step?: NextStep} {
  // Only the first suggestion counts, because a later one could be part of a quoted name.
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

/** Returns the body and next step of an alert about a failure. The fallback applies if the hint suggests no single command. */
export function describeFailure(
  {hint = '', message}: {readonly message: string; readonly hint?: string | undefined},
  fallback: NextStep,
): Pick<ProblemAlert, 'body' | 'nextStep'> {
  const {explanations, step = fallback} = splitAdvice(hint)
  return {body: [message, ...explanations].join('\n'), nextStep: step}
}
