import {shellLine} from '../../domain/text/shell-words.js'
import {CLUSTER, serviceOf, type Monitored} from './settings/monitored.js'
import type {GoodNewsEvent, NextStep, ProblemEvent, Severity, Topic} from './settings/notification.js'

interface AlertText {
  /** The service, node or other subject of the alert. The title starts with this name. */
  readonly name: string
  /** The part of the alert title after the name, such as `backup failed`. Default: the standard title of the event. */
  readonly title?: string
  /** The reason for the alert. The problem's start time and a suggested command are appended when the alert is sent. */
  readonly body: string
  /**
   * The kind of problem that this alert is about. By default, it is derived from `event`. A "resolved" alert sets it
   * explicitly, to say what was resolved.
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
   * A consequence of the problem, such as missed backups. The text also appears in the notification
   * that the problem is resolved.
   */
  readonly impact?: string
  /**
   * The nodes or other dependencies whose outage would explain this problem, such as `node pve2`. While one of them is
   * down, the problem gets no alert of its own.
   */
  readonly outage?: string | readonly string[] | undefined
  /** True if the problem outlasts such an outage until a Proxmox backup job runs again. */
  readonly needsNightlyRun?: boolean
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
  return nextStep(
    'To see more',
    'autopilot',
    ['docker', 'internet', 'memory'].includes(subject.kind) ? 'check' : 'validate',
  )
}

/** Returns the alert for a state database that cannot be read or written. */
export function stateAlert(body: string): ProblemAlert {
  const step = nextStep('To check the result', 'autopilot', 'status')
  return {event: 'disk_space_warning', name: 'state of the autopilot', title: 'cannot be saved', body, nextStep: step}
}

const COMMAND = /\bhomelab [a-z]/

interface SplitAdvice {
  /** The sentences of an error hint that contain no `homelab` command. */
  readonly explanations: string[]
  readonly hasCommand: boolean
  /**
   * The command to suggest in the alert: the first `homelab` command in the advice text. Absent if that command is not
   * trusted (see `splitAdvice`).
   */
  readonly step?: NextStep
}

/**
 * Splits an error hint into explanatory text and a suggested command, for use in an alert. Hints can quote file names,
 * in which an attacker could hide a command. So the command is dropped unless it is in `trusted`.
 * @param trusted commands that contain no text from a server, guest or backup
 */
export function splitAdvice(advice: string, trusted: readonly string[]): SplitAdvice {
  const sentences = advice.split(/\n|(?<=\.) (?=[A-Z])/).flatMap((sentence) => sentence.trim() || [])
  const explanations = sentences.filter((sentence) => !COMMAND.test(sentence))
  const suggestion = sentences.find((sentence) => COMMAND.test(sentence))?.replace(/\.$/, '')
  if (suggestion === undefined) return {explanations, hasCommand: false}
  const isTrusted = trusted.includes(suggestion.slice(suggestion.search(COMMAND)))
  return {explanations, hasCommand: true, ...(isTrusted && {step: suggestion as NextStep})}
}
