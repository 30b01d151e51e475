/** Keeps the reboot that a single node needs in the ledger until it has happened. */

import {homelab} from '../../../domain/text/advice.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {nextStep} from '../../core/alert.js'
import type {Autopilot} from '../../core/autopilot.js'
import {monitored} from '../../core/settings/monitored.js'
import {changedAt} from '../../problems/problem.js'
import type {Subject} from '../../problems/subject.js'
import {REBOOT_NEEDED} from '../reboots.js'

const ENDING = {text: 'no reboot is needed any more'}

export function nodeRebootSubject(node: string): Subject {
  const {name} = monitored('node', node)
  return {kind: 'reboot', key: name, name}
}

export function reportNodeReboot({ledger}: Autopilot, node: string, isNeeded: boolean): void {
  const subject = nodeRebootSubject(node)
  const step = nextStep('To reboot it, and start its guests again', homelab`autopilot upgrade-nodes --reboot`)
  const report = {subject, code: 'reboot_required', text: REBOOT_NEEDED, nextStep: step} as const
  ledger.report([subject], isNeeded ? [report] : [], ENDING)
}

/** Closes the warning of a node that has booted since. Sends a request only while such a warning is open. */
export async function reviewNodeReboots(autopilot: Autopilot): Promise<void> {
  const {ledger, timing} = autopilot
  if (!ledger.open().some(({subject}) => subject.kind === 'reboot' && subject.service === undefined)) return

  const listed = await (await autopilot.cluster()).asyncAndThen((pve) => pve.repository(Inventory).resources('node'))
  for (const {node, status, uptimeSeconds} of listed.unwrapOr({nodes: []}).nodes) {
    const problem = ledger.find(nodeRebootSubject(node))
    if (problem === undefined || status !== 'online' || uptimeSeconds === undefined) continue
    if (timing.now() - uptimeSeconds * 1000 > changedAt(problem)) reportNodeReboot(autopilot, node, false)
  }
}
