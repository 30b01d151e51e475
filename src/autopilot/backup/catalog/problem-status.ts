/** Decides what the open problems of the ledger mean for the status of a service. */

import {prose, type Prose} from '../../../domain/text/advice.js'
import {firstLineOf} from '../../../domain/text/lines.js'
import type {Health} from '../../core/settings/health.js'
import {severityOf, titleOf, type Problem} from '../../problems/problem.js'
import {isMonitored, isTask} from '../../problems/subject.js'

/** What the status of a service says already. */
interface Shown {
  readonly hasProblem: boolean
  readonly hasUpdateWarning: boolean
}

/** Returns the text of an outage that makes its service a `problem`, or undefined for anything else. */
export function outageText(problem: Problem, health: Health | undefined): string | undefined {
  const {subject, text} = problem
  if (!isMonitored(subject) || severityOf(problem) !== 'critical' || health?.state === 'maintenance') return undefined

  const reason = (problem.isUnstable ? 'unstable: ' : '') + firstLineOf(String(text))
  return subject.kind === 'external' ? `not reachable from outside: ${reason}` : reason
}

/** Returns the open problems of a service that no other field of its status shows. */
export function openWarnings(open: readonly Problem[], {hasProblem, hasUpdateWarning}: Shown): Prose[] {
  const isUnshown = (problem: Problem): boolean => {
    const {subject} = problem
    if (isTask(subject)) return true
    if (['certificate', 'finding', 'scan'].includes(subject.kind)) return false
    return !hasProblem && !(subject.kind === 'update' && hasUpdateWarning)
  }

  return open.filter(isUnshown).map((problem) => {
    const {nextStep, subject, text} = problem
    const label = isTask(subject) ? '' : `${titleOf(problem)}: `
    return prose`${label}${firstLineOf(String(text))}. ${nextStep}`
  })
}

export function channelWarning({nextStep, subject, text}: Problem): Prose {
  return prose`alerts were not delivered to ${subject.name}: ${text}. ${nextStep}`
}
