/** Lets tests use the Docker daemon of a service's host, where the live application runs. */

import {posix} from 'node:path'
import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {errorOutput, failure, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {isOutOfSpace} from '../../../domain/shell/system-messages.js'
import {dumpedDatabases} from '../../backup/catalog/load-history.js'
import {isTrusted} from '../../backup/catalog/selection.js'
import {notTestable} from '../../backup/catalog/test-outcome.js'
import type {Autopilot} from '../../core/autopilot.js'
import {withCleanup} from '../../core/drivers/payload.js'
import {NO_FOLLOW} from '../../core/programs/no-follow.js'
import type {Programs} from '../../core/programs/program.js'
import {addressOf, type RemoteHost} from '../../core/programs/remote-host.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {TEMPORARY, WORK_SUBFOLDER} from '../../core/work-folder.js'
import {isRootOn, Shell} from '../../platforms/databases/shell.js'
import {requireDocker} from '../../platforms/databases/test-load.js'
import {TEST_LABEL, TEST_PROJECT} from '../../platforms/docker/compose/types.js'
import {measureFree} from '../../platforms/files/folder-space.js'
import {withRunningShell} from '../../platforms/files/in-place/host.js'
import enterParent from './enter-parent.sh'
import type {Budget} from './file-choice.js'
import type {TestFolders} from './mounts.js'
import sweepTests from './sweep-tests.sh'

/** Backups leave this folder out on every host. */
const PARENT = `${TEMPORARY}/${WORK_SUBFOLDER}`

const FUNCTIONS = shellScript([NO_FOLLOW, enterParent], {TEMPORARY, WORK_SUBFOLDER})

/** Shell script that creates the folder of a test. The folder is in use for as long as this shell stays in `PARENT`. */
const CLAIM = `${FUNCTIONS}
mkdir -p -m 700 ${PARENT}
enter_parent
chmod 700 .
mkdir -m 700 test-$$ test-$$/files test-$$/scratch`

const SWEEP = shellScript([FUNCTIONS, sweepTests], {PARENT, TEST_LABEL, TEST_PROJECT})

/** Set for the address of each host on which a test has run, so that no other host is searched for leftovers. */
const WAS_USED = new StoredValue<true>('test-host')

/** The private, empty folders of a test on a host, and the most that may be restored into them. */
interface HostFolders extends Omit<TestFolders, 'databases'> {
  readonly budget: Budget
  readonly isRoot: boolean
}

/**
 * Returns the host on which a backup is tested, or undefined for this machine. Fails with `unreachable` if the test
 * needs a host that is down.
 */
export function chooseTestHost(
  {programs, settings}: Autopilot,
  {host, restoreTest, type}: ServiceSettings,
  backup: Backup,
): ResultAsync<RemoteHost | undefined, Failure> {
  const isAllowed = restoreTest?.onHost ?? settings.restoreTests.onHost ?? true
  const needsDocker = type === 'docker' || dumpedDatabases(backup).length > 0
  return safeTry<RemoteHost | undefined, Failure>(async function* () {
    if (host === undefined || !isAllowed || !needsDocker || !isTrusted(backup)) return ok(undefined)
    if (yield* hasDocker(undefined, programs)) return ok(undefined)

    const isAvailable = await hasDocker(host, programs)
    // Other services do not need the daemon, so it may be stopped for good.
    const isDaemonStopped = isAvailable.isErr() && isAvailable.error.details?.dockerHost !== undefined
    if (isDaemonStopped && type !== 'docker') return ok(undefined)
    return ok((yield* isAvailable) ? host : undefined)
  })
}

function hasDocker(host: RemoteHost | undefined, programs: Programs): ResultAsync<boolean, Failure> {
  return requireDocker(new Shell(programs, host, undefined))
    .map(() => true)
    .orElse((failed) => (failed.kind === 'not-supported' ? ok(false) : err(failed)))
}

/**
 * Runs the test of a backup in new folders on a host, and deletes them afterwards. Passes on the failure of `use`, as
 * `no-capacity` if the disk was full. Its own failures say nothing about the backup.
 */
export function withHostFolders<T>(
  {programs, state}: Autopilot,
  host: RemoteHost,
  use: (folders: HostFolders) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const shell = new Shell(programs, host, undefined)
  let hasBegun = false
  return safeTry(async function* () {
    WAS_USED.set(state, addressOf(host), true)
    yield* shell.run(SWEEP)
    const isRoot = yield* isRootOn(shell)
    const temporary = (yield* shell.run(`cd -P ${TEMPORARY} && pwd`)).trim()
    const free = yield* measureFree(shell, temporary)
    if (free.bytes === Infinity) return err(failure('no-capacity', `cannot measure the space in ${hostSpace(host)}`))

    const budget = {bytes: free.bytes / 2, inodes: free.inodes / 2}
    return withRunningShell(shell, [CLAIM], ({pid}) => {
      hasBegun = true
      const name = `test-${pid}`
      const folder = posix.join(temporary, WORK_SUBFOLDER, name)
      const used = use({host, root: `${folder}/files`, scratch: `${folder}/scratch`, budget, isRoot})
      return withCleanup(used, () => programs.finish(sweep(shell.uninterruptible(), name)))
    })
  }).mapErr((failed): Failure => {
    if (isOutOfSpace(errorOutput(failed))) return {...failed, kind: 'no-capacity'}
    return hasBegun ? failed : notTestable(failed)
  })
}

/** Deletes the containers and files that killed tests have left on the hosts of these services. Never fails. */
export async function removeHostLeftovers(
  {programs, state}: Autopilot,
  services: readonly ServiceSettings[],
): Promise<void> {
  for (const [address, host] of new Map(services.map((service) => [addressOf(service.host), service.host]))) {
    if (host !== undefined && WAS_USED.get(state, address)) await sweep(new Shell(programs, host, undefined))
  }
}

async function sweep(shell: Shell, finished = ''): Promise<void> {
  const swept = await shell.run(SWEEP, {args: [finished]})
  warnOnFailure(swept, `clean up after a restore test on ${addressOf(shell.host)}`, shell.programs)
}

/** Names the folder whose free space limits the tests on a host. */
export function hostSpace(host: RemoteHost): string {
  return `${TEMPORARY} on ${host.destination}`
}
