import {commandLinesIn, Advice, homelab, proseParts, type Prose} from '../../domain/text/advice.js'
import type {Token} from '../../domain/text/command-line.js'
import {sentenceLines} from './prose-lines.js'
import {CLUSTER_KINDS, serviceOf, type Monitored} from './settings/monitored.js'
import type {GoodNewsEvent, NextStep, ProblemEvent, Severity, Topic} from './settings/notification.js'

interface AlertText {
  /** The service, node or other subject of the alert. The title starts with this name. */
  readonly name: string
  /** The part of the alert title after the name, such as `backup failed`. Default: the standard title of the event. */
  readonly title?: string
  /** The reason for the alert. The problem's start time and a suggested command are appended when the alert is sent. */
  readonly body: Prose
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

/** Builds the command suggestion for an alert, such as `To see more: homelab doctor`. */
export function nextStep(purpose: string, command: Advice): NextStep {
  return new Advice([`${purpose}: `, ...command.parts])
}

/** Returns the command that diagnoses a failed health check. */
export function healthStep(subject: Monitored): NextStep {
  const service = serviceOf(subject)
  if (service !== undefined) return nextStep('To see more', homelab`autopilot check ${service}`)
  if (CLUSTER_KINDS.has(subject.kind)) return nextStep('To see more', homelab`doctor`)
  if (subject.kind === 'folder') return nextStep('To see more', homelab`autopilot estimate`)

  const isChecked = ['docker', 'internet', 'memory'].includes(subject.kind)
  return nextStep('To see more', isChecked ? homelab`autopilot check` : homelab`autopilot validate`)
}

/** Returns the alert for a state database that cannot be read or written. */
export function stateAlert(body: string): ProblemAlert {
  const step = nextStep('To check the result', homelab`autopilot status`)
  return {event: 'disk_space_warning', name: 'state of the autopilot', title: 'cannot be saved', body, nextStep: step}
}

/** The commands that an alert about a backup or a run may suggest. Its reader does not see the current state. */
const SAFE_COMMANDS = [
  'autopilot ack',
  'autopilot add copy',
  'autopilot backup adopt',
  'autopilot backup copy',
  'autopilot backup list',
  'autopilot backup run',
  'autopilot deploy',
  'autopilot estimate',
  'autopilot restore',
  'autopilot resume',
  'autopilot status',
  'autopilot validate',
  'doctor',
]

interface AlertAdvice {
  /** The sentences that do not name this program. */
  readonly explanations: readonly string[]
  /** True if there are other sentences. */
  readonly hasCommand: boolean
  /** The first of the others, if it ends with its only command, and that is safe to paste days later. */
  readonly step: NextStep | undefined
}

/**
 * Lays out advice for an alert, which has a line for each sentence and suggests one command. Only a command value can
 * become that step. An alert has no formatting to tell it from a file name that imitates one, so such text is left out.
 */
export function alertAdvice(advice: Prose): AlertAdvice {
  const lines = sentenceLines(advice)
  const texts = lines.map((line) => String(line).trim())
  const first = lines.find(namesProgram)
  const isSafe = first !== undefined && commandLinesIn(first).every(({commands}) => commands.every(overwritesNothing))
  return {
    explanations: texts.filter((text) => text !== '' && !namesProgram(text)),
    hasCommand: first !== undefined,
    step: isSafe ? asStep(first) : undefined,
  }
}

const namesProgram = (text: Prose): boolean => /\bhomelab [a-z]/.test(String(text))

function overwritesNothing(words: readonly Token[]): boolean {
  const isListed = SAFE_COMMANDS.some((name) => name.split(' ').every((word, index) => words[index + 1] === word))
  return isListed && !words.some((word) => word === '--in-place' || word === '--force' || word === '--yes')
}

/** Returns a sentence as a next step, if it ends with its only command, and that is one of this program. */
export function asStep(sentence: Prose): NextStep | undefined {
  const [purpose, line, ...rest] = proseParts(sentence)
  if (typeof purpose !== 'string' || namesProgram(purpose) || typeof line !== 'object') return undefined

  const isSingle = line.commands.length === 1 && rest.every((part) => part === '.')
  return isSingle && line.commands[0]?.[0] === 'homelab' ? new Advice([purpose.trimStart(), line]) : undefined
}
