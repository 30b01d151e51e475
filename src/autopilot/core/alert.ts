import {commandLinesIn, Advice, homelab, proseParts, type Prose} from '../../domain/text/advice.js'
import type {Token} from '../../domain/text/command-line.js'
import type {Report} from '../problems/problem.js'
import {sentenceLines} from './prose-lines.js'
import {CLUSTER_KINDS, serviceOf, type Monitored} from './settings/monitored.js'
import type {NextStep, NotificationEvent} from './settings/notification.js'

/** A message that is sent once, such as a success or the weekly summary. Problems go to the ledger instead. */
export interface Announcement {
  readonly event: NotificationEvent
  /** The service or other subject. The title starts with this name. */
  readonly name: string
  /** The part of the title after the name. Default: the title of the event. */
  readonly title?: string
  readonly body: Prose
  readonly nextStep?: NextStep
}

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

  const isChecked = ['docker', 'internet', 'memory', 'network'].includes(subject.kind)
  return nextStep('To see more', isChecked ? homelab`autopilot check` : homelab`autopilot validate`)
}

/** Returns the problem of a state database that cannot be read or written. */
export function stateProblem(text: string): Report {
  return {
    subject: {kind: 'state', key: '', name: 'state of the autopilot'},
    code: 'disk_space_warning',
    title: 'cannot be saved',
    text,
    nextStep: nextStep('To check the result', homelab`autopilot status`),
  }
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
