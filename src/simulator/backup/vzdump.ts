import {die, errorText, permissionError} from '../kernel/pve-error.js'
import type {PropertyRecord} from '../kernel/state.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {openDestination} from './destination.js'
import {dumpGuest} from './dump-guest.js'
import {idsIn, type JobOptions, recordText, selectedVmids} from './job-options.js'
import {logTime} from './local-time.js'

/** How many minutes a job waits for the previous one. */
const LOCK_MINUTES = 180

/** The user who starts a job, and the node. */
interface Starter {
  readonly world: World
  readonly node: string
  /** `user@realm` or `user@realm!token`. */
  readonly user: string
}

/**
 * Starts a backup on the node of the call; `OK` instead of a task if none of the guests is there
 * (docs/proxmox/backups.md, "Starting a backup").
 */
export function startBackup(starter: Starter, options: JobOptions): string {
  const {world, node, user} = starter
  const vmids = selectedVmids(world, options, node)
  if (vmids.length === 0 && options['all'] !== 1) return 'OK'

  const id = vmids.length === 1 ? vmids[0]! : ''
  return world.tasks.start({node, type: 'vzdump', id, user}, (task) => runJob(starter, task, options, vmids))
}

async function runJob(
  {world, node, user}: Starter,
  task: Task,
  options: JobOptions,
  vmids: readonly number[],
): Promise<void> {
  const destination = openDestination(world, node, options)
  await waitForLock(world, task, Number(options['lockwait'] ?? LOCK_MINUTES))
  task.log(`INFO: starting new backup job: ${commandLine(options)}`)
  const permitted = vmids.filter((vmid) => {
    const may = world.access.has(user, `/vms/${vmid}`, 'VM.Backup')
    if (!may && options['vmid'] !== undefined) permissionError(`/vms/${vmid}, VM.Backup`)
    return may
  })

  let failures = 0
  for (const vmid of permitted) {
    try {
      await dumpGuest({world, node, user, task, options, destination, vmid})
    } catch (error) {
      const text = errorText(error).trim()
      task.log(`ERROR: Backup of VM ${vmid} failed - ${text}`)
      task.log(`INFO: Failed at ${logTime(world.clock.now(), world.node(node).timezone)}`)
      if (task.signal.aborted) {
        task.log(`ERROR: Backup job failed - ${text}`)
        throw error
      }

      failures++
    }
  }

  if (failures > 0) {
    task.log('INFO: Backup job finished with errors')
    die('job errors')
  }

  task.log('INFO: Backup job finished successfully')
}

/** Waits for other jobs, because each node runs only one at a time. */
async function waitForLock(world: World, task: Task, minutes: number): Promise<void> {
  const before = (): string | undefined => {
    for (const other of world.store.of('tasks').values()) {
      if (other.upid === task.upid) return undefined
      if (other.type === 'vzdump' && other.node === task.node && other.status === undefined) return other.upid
    }

    return undefined
  }

  let other = before()
  if (other === undefined) return

  task.log('INFO: trying to get global lock - waiting...')
  const late = task.patience(minutes * 60).then(() => true)
  while (other !== undefined) {
    const isLate = await Promise.race([late, world.tasks.ended(other)])
    other = before()
    if (isLate === true && other !== undefined) die("can't acquire lock '/var/run/vzdump.lock' - got timeout")
  }

  task.log('INFO: got global lock')
}

/** The equivalent command line, for the task log. */
export function commandLine(options: JobOptions): string {
  const {vmid, ...rest} = options
  const words = ['vzdump', ...idsIn(vmid).map(String)]
  for (const [option, value] of Object.entries(rest)) words.push(`--${option}`, quote(optionText(value)))
  return words.join(' ')
}

function optionText(value: JobOptions[string]): string {
  if (Array.isArray(value)) return value.join(',')
  return typeof value === 'object' && value !== null ? recordText(value as PropertyRecord) : String(value)
}

function quote(word: string): string {
  return /^[\w!%+,./:@^-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`
}
