/**
 * Resumes the containers and systemd units that a killed backup has left paused or stopped. After a power cut, Docker
 * keeps a container stopped despite `restart: unless-stopped`.
 */

import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import {quotedPath} from '../../backup/changes/wording.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Programs} from '../../core/programs/program.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {resumeInterrupted, type Interruption, type StopRecord} from '../databases/interruption.js'
import {Shell} from '../databases/shell.js'
import {findMissingDisk} from './usual-disk.js'

/** A container or a systemd unit. */
interface Suspended {
  readonly id: string
  readonly name: string
  /** Docker's `StartedAt`. Any later start changes it. Empty for a unit. */
  readonly startedAt: string
  readonly isUnit?: boolean
  /** Otherwise it is stopped. */
  readonly isPaused?: boolean
}

interface Inspected extends Pick<Suspended, 'id' | 'name' | 'startedAt'> {
  /** Docker's `Status`, or systemd's `ActiveState`. */
  readonly state: string
}

/** What a backup has paused or stopped, and not resumed, by service name. */
const SUSPENDED = new StoredValue<readonly Suspended[]>('stopped-for-backup')
/** A start that hangs must not prevent the backup. */
const START_MS = 5 * 60_000
/** Prints a line for each of the containers that still exists. */
const INSPECT_CONTAINERS = `all=$(docker ps --all --quiet --no-trunc) || exit
for id; do
  case $all in *"$id"*) docker inspect --format "$id {{.Name}} {{.State.Status}} {{.State.StartedAt}}" "$id" || exit ;; esac
done`
const INSPECT_UNITS = 'for unit; do echo "$unit $unit $(systemctl is-active -- "$unit")"; done'

/** Keeps track of the containers and units that the backups of one service pause or stop. */
export class SuspendedPrograms implements StopRecord {
  constructor(
    private readonly service: ServiceSettings,
    private readonly autopilot: Autopilot,
  ) {}

  async add({consistency, kind, targets}: Interruption): Promise<void> {
    const {programs, state} = this.autopilot
    const found = await inspect(kind, targets, new Shell(programs, this.service.host, undefined))
    warnOnFailure(found, `record what the backup will ${consistency}`, programs)

    const isUnit = kind === 'unit'
    const added = found
      .unwrapOr([])
      // The backup leaves a unit alone that does not run.
      .filter((program) => !isUnit || program.state === 'active')
      .map(({id, name, startedAt}) => ({id, name, startedAt, isUnit, isPaused: consistency === 'pause'}))
    SUSPENDED.set(state, this.service.name, [...this.recorded(added.map(({id}) => id)), ...added])
  }

  remove(ids: readonly string[]): void {
    SUSPENDED.set(this.autopilot.state, this.service.name, this.recorded(ids))
  }

  clear(): void {
    SUSPENDED.delete(this.autopilot.state, this.service.name)
  }

  /** See `Capturer.startLeftStopped`. */
  async start(obstacle: string | undefined): Promise<string | undefined> {
    const recorded = this.recorded()
    if (recorded.length === 0) return undefined

    const started = await this.autopilot.programs.within(START_MS, (programs) =>
      this.resumeAll(recorded, obstacle, programs),
    )
    if (started.isErr()) {
      const names = recorded.map(({name}) => quotedPath(name)).join(', ')
      return `an interrupted backup left the application stopped (${names}), and it was not started: ${started.error.message}`
    }

    this.clear()
    return undefined
  }

  private resumeAll(
    recorded: readonly Suspended[],
    obstacle: string | undefined,
    programs: Programs,
  ): ResultAsync<void, Failure> {
    const {autopilot, service} = this
    const host = new Shell(programs, service.host, undefined)
    return safeTry(async function* () {
      for (const kind of ['containers', 'unit'] as const) {
        const left = yield* stillSuspended(kind, recorded, host)
        const paused = left.filter(({isPaused}) => isPaused).map(({id}) => id)
        if (paused.length > 0) yield* resumeInterrupted({consistency: 'pause', kind, targets: paused}, host)

        const stopped = left.filter(({isPaused}) => !isPaused).map(({id}) => id)
        if (stopped.length === 0) continue
        if (obstacle !== undefined) return fail('refused', obstacle)

        const missing = yield* findMissingDisk(autopilot, service)
        if (missing !== undefined) return fail('refused', `no disk is mounted on ${quotedPath(missing.disk)}`)

        yield* resumeInterrupted({consistency: 'stop', kind, targets: stopped}, host)
      }

      return ok()
    })
  }

  private recorded(except: readonly string[] = []): Suspended[] {
    const all = SUSPENDED.get(this.autopilot.state, this.service.name) ?? []
    return all.filter(({id}) => !except.includes(id))
  }
}

/** Returns the recorded programs of one kind that nobody has resumed. */
function stillSuspended(
  kind: Interruption['kind'],
  recorded: readonly Suspended[],
  host: Shell,
): ResultAsync<Suspended[], Failure> {
  const own = recorded.filter(({isUnit = false}) => isUnit === (kind === 'unit'))
  const ids = own.map(({id}) => id)
  return inspect(kind, ids, host).map((current) =>
    own.filter((old) => current.some((now) => now.id === old.id && isUnchanged(old, now))),
  )
}

function isUnchanged({isPaused, isUnit, startedAt}: Suspended, now: Inspected): boolean {
  // systemd does not notice SIGSTOP, and SIGCONT does no harm.
  if (isUnit) return isPaused ? now.state === 'active' : !['activating', 'active'].includes(now.state)

  // A container that was to be stopped counts as running while it shuts down.
  return now.startedAt === startedAt && (!isPaused || now.state === 'paused')
}

function inspect(kind: Interruption['kind'], ids: readonly string[], host: Shell): ResultAsync<Inspected[], Failure> {
  if (ids.length === 0) return okAsync([])

  return host.run(kind === 'unit' ? INSPECT_UNITS : INSPECT_CONTAINERS, {args: ids}).map((output) =>
    trimmedLines(output).map((line) => {
      const [id = '', name = '', state = '', startedAt = ''] = line.split(' ')
      return {id, name: name.replace(/^\//, ''), state, startedAt}
    }),
  )
}
