import {Flags} from '@oclif/core'
import {parseWaitCondition, WAIT_CONDITIONS, type WaitCondition} from '../../domain/guest/wait-condition.js'
import type {ConditionReport, StartedGuest} from '../../services/guest/wait.js'
import {parsedBy} from '../flags.js'

/** Conditions, each written like `agent` or `tcp:22`. */
export const conditionFlag = Flags.custom<WaitCondition>({
  helpValue: 'CONDITION',
  multiple: true,
  multipleNonGreedy: true,
  parse: parsedBy(parseWaitCondition),
})

/** For commands that start a guest, and can wait until it meets conditions. */
export const waitForFlag = {
  'wait-for': conditionFlag({
    description: `After starting the guest, wait for a condition: ${WAIT_CONDITIONS.join(', ')}; repeatable.`,
    helpGroup: 'Waiting',
  }),
}

/** Describes the met conditions: `running, ip4 (192.0.2.5)`. */
export function metConditions(conditions: readonly ConditionReport[]): string {
  return conditions
    .filter(({met}) => met)
    .map(({condition, lastSeen}) => (condition === lastSeen ? condition : `${condition} (${lastSeen})`))
    .join(', ')
}

/** Ends the sentence about a started guest with the met conditions, and with its address unless they name it. */
export function startDetails({
  address,
  conditions = [],
  status,
}: Partial<Pick<StartedGuest, 'address' | 'conditions' | 'status'>>): string {
  const isNamed = conditions.some(({lastSeen, met}) => met && lastSeen === address)
  const at = address === undefined || isNamed || status !== 'running' ? '' : `, address ${address}`
  const met = metConditions(conditions)
  return met === '' ? at : `${at}; ${met}`
}
