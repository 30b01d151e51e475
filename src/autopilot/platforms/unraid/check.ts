import {counted} from '../../../domain/text/lines.js'
import type {CheckKind, CheckWith, ComponentResult} from '../../core/drivers/check.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {cannotCheck, checkFailed, type CheckOutcome} from '../../core/settings/check-outcome.js'
import {sshHost} from '../../core/settings/fields.js'
import type {HealthCheck} from '../../core/settings/health-check.js'
import {problemOf} from '../../monitoring/checks/command.js'
import {readServerState, type UnraidDisk, type ParityCheck, type ServerState} from './state.js'

const settings = {host: sshHost}

interface ServerCheck extends HealthCheck {
  readonly host?: RemoteHost
}

const FAULTS: ReadonlyMap<string, string> = new Map([
  ['DISK_DSBL', 'is disabled'],
  ['DISK_INVALID', 'has no valid data until Unraid has rebuilt it'],
  ['DISK_NP_DSBL', 'is missing and disabled in the array'],
  ['DISK_NP_MISSING', 'is missing'],
  ['DISK_WRONG', 'was replaced by an unexpected disk'],
])

export const unraid: CheckKind = {
  type: 'unraid',
  description:
    'The health check passes while the array of an Unraid server is started. Problems with a disk or with parity raise separate alerts, and do not fail the health check.',
  settings,
  read: ({host}: CheckWith<typeof settings>, service) => service.hostOf(host),
  usesPrograms: true,
  targetOf: ({host}: ServerCheck) => host?.destination,
  find: ({host}: ServerCheck, {programs}) => readServerState(host, programs).match(arrayProblem, problemOf),
  components: ({host}: ServerCheck, programs) => readServerState(host, programs).map(componentsOf).unwrapOr(undefined),
}

/** Returns the problem if the Unraid array is not started. The text includes failed disks, which may be the reason. */
export function arrayProblem({array, disks}: ServerState): CheckOutcome {
  if (array === 'started') return undefined

  const faults = disks.filter(({status}) => FAULTS.has(status)).map((disk) => diskProblem(disk)?.reason)
  return checkFailed([`the array is ${array}`, ...faults].join('; '))
}

/**
 * Returns the health of each Unraid disk and of the last parity check. Returns undefined if the array is stopped. A
 * stopped array reports no disk errors, so failed disks would seem to have recovered.
 */
export function componentsOf({array, disks, parityCheck}: ServerState): ComponentResult[] | undefined {
  if (array !== 'started') return undefined

  const results = disks.map((disk) => ({name: disk.slot, problem: diskProblem(disk)}))
  return [...results, parityResult(parityCheck)]
}

function diskProblem({errors, fsStatus = '', id, slot, status}: UnraidDisk): CheckOutcome {
  const disk = id === '' ? slot : `${slot} (${id})`
  const fault = FAULTS.get(status)
  if (fault !== undefined) return checkFailed(`${disk} ${fault}`)
  if (/^unmountable/i.test(fsStatus)) return checkFailed(`${disk} cannot be mounted`)
  if (errors > 0) return checkFailed(`${disk} has had ${counted(errors, 'read or write error')}`)
  return status === 'DISK_OK' ? undefined : cannotCheck(`${disk} has the unknown status "${status}"`)
}

/**
 * Returns the health of the Unraid parity. Only a parity check that completes without errors clears an earlier problem.
 */
function parityResult({errors, state}: ParityCheck): ComponentResult {
  const name = 'parity check'
  if (state === 'running' || state === 'never') return {name, isPending: true}
  if (errors > 0) return {name, problem: checkFailed(`the last parity check found ${counted(errors, 'error')}`)}
  if (state === 'failed') return {name, problem: checkFailed('the last parity check failed before it finished')}
  return {name, isPending: state === 'cancelled'}
}
