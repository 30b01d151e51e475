import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {guestLabel} from '../../../domain/guest.js'
import {ignoreFailure} from '../../../domain/minor-failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {Clock} from '../../../domain/time/clock.js'
import {until} from '../../../domain/time/until.js'
import type {WaitOptions} from '../../../services/operation/wait-options.js'
import {PAUSE_FILE} from '../../core/state/pause.js'
import type {DeployedContainer} from './container.js'
import pauseAndList from './scripts/pause-and-list.sh'

const FOLDER = '/root/.local/share/homelab/autopilot'
const POLL_MS = 5000
const UNREADABLE = 'unreadable'

/** Python program that prints the rows of a query. Its arguments are the SQLite database and the query. */
const PRINT_ROWS = `import sqlite3, sys
for row in sqlite3.connect(sys.argv[1], timeout=10).execute(sys.argv[2]): print(*row)`
const LOCKS = "select distinct holder, coalesce(kind, 'job'), run from locks left join runs on id = run"

const PAUSE_AND_LIST = shellScript([pauseAndList], {LOCKS, PAUSE_FILE, PRINT_ROWS, STATE_FOLDER: FOLDER, UNREADABLE})

/**
 * Stops a deployed autopilot from starting jobs, and waits for its running jobs to end. Always call `resumeJobs`
 * afterwards. Fails with `timeout` at the deadline in `options`, or with `interrupted`.
 */
export function waitForJobs(
  inside: DeployedContainer,
  {deadline, onStep, onWarning, pollIntervalMs = POLL_MS, signal}: WaitOptions,
  clock: Clock,
): Promise<Result<void, Failure>> {
  const {container} = inside.place
  let running = ''
  const check = async (): Promise<Result<void, Failure> | undefined> => {
    const listed = await inside.run('list the running jobs', PAUSE_AND_LIST)
    if (listed.isErr()) return err(listed.error)
    // A damaged state database must not block the deployment, which may repair it.
    if (listed.value === UNREADABLE) {
      onWarning?.(
        `cannot read the state database in ${guestLabel(container)} to check for running jobs; continuing, which may interrupt a job`,
      )
    }

    if (listed.value === '' || listed.value === UNREADABLE) return ok(undefined)

    // The daemon and its worker both hold locks of a run.
    running = [...new Set(listed.value.split('\n'))].join(', ')
    onStep?.({text: `wait for ${running}`})
    return undefined
  }

  return until(check, {
    clock,
    deadline,
    signal,
    pauseMs: pollIntervalMs,
    late: (why) =>
      fail(why, `the autopilot in ${guestLabel(container)} is still running ${running}`, {
        hint: prose`Try again later, or with a longer --timeout. To interrupt the job: ${homelab`proxmox lxc exec ${container.vmid} -- systemctl stop homelab-autopilot`}`,
      }),
  })
}

/** Lets a deployed autopilot start jobs again. Never fails. */
export async function resumeJobs(inside: DeployedContainer): Promise<void> {
  const resumed = await inside.run('resume the jobs', `rm -f ${FOLDER}/${PAUSE_FILE}`)
  ignoreFailure(resumed, 'the block on new jobs expires by itself')
}
