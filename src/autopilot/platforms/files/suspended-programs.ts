/**
 * Starts the containers that an interrupted backup has left stopped. After a power cut, Docker keeps them stopped
 * despite `restart: unless-stopped`.
 */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {quotedPath} from '../../backup/changes/wording.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {StoredValue} from '../../core/state/stored-value.js'
import type {StopRecord} from '../databases/interruption.js'
import {Shell} from '../databases/shell.js'
import {findMissingDisk} from './usual-disk.js'

interface Container {
  readonly id: string
  readonly name: string
  /** Docker's `StartedAt`. Any later start changes it. */
  readonly startedAt: string
  readonly isRunning: boolean
}

/** The containers that a backup has stopped and not started again, by service name. */
const STOPPED = new StoredValue<readonly Container[]>('stopped-for-backup')
/** A start that hangs must not prevent the backup. */
const START_MS = 5 * 60_000
/** Prints a line for each of the containers that still exists. */
const INSPECT = `all=$(docker ps --all --quiet --no-trunc) || exit
for id; do
  case $all in *"$id"*) docker inspect --format "$id {{.Name}} {{.State.StartedAt}} {{.State.Running}}" "$id" || exit ;; esac
done`

/** Keeps track of the containers that the backups of one service stop. */
export class StoppedContainers implements StopRecord {
  constructor(
    private readonly service: ServiceSettings,
    private readonly autopilot: Autopilot,
  ) {}

  async add(ids: readonly string[]): Promise<void> {
    const {programs, state} = this.autopilot
    const found = await inspect(ids, new Shell(programs, this.service.host, undefined))
    warnOnFailure(found, 'record the containers that the backup stops', programs)
    if (found.isOk()) STOPPED.set(state, this.service.name, [...this.recorded(ids), ...found.value])
  }

  remove(ids: readonly string[]): void {
    STOPPED.set(this.autopilot.state, this.service.name, this.recorded(ids))
  }

  clear(): void {
    STOPPED.delete(this.autopilot.state, this.service.name)
  }

  /** See `Capturer.startLeftStopped`. */
  async start(obstacle: string | undefined): Promise<string | undefined> {
    const {autopilot, service} = this
    const recorded = this.recorded()
    if (recorded.length === 0) return undefined

    const started = await autopilot.programs.within(START_MS, async (programs) =>
      safeTry(async function* () {
        const host = new Shell(programs, service.host, undefined)
        const current = yield* inspect(
          recorded.map(({id}) => id),
          host,
        )
        const left = current.filter(
          ({id, isRunning, startedAt}) =>
            !isRunning && recorded.some((old) => old.id === id && old.startedAt === startedAt),
        )
        if (left.length === 0) return ok()
        if (obstacle !== undefined) return fail('refused', obstacle)

        const missing = yield* findMissingDisk(autopilot, service)
        if (missing !== undefined) return fail('refused', `no disk is mounted on ${quotedPath(missing.disk)}`)

        yield* host.run('docker start "$@"', {args: left.map(({id}) => id)})
        return ok()
      }),
    )
    if (started.isErr()) {
      const names = recorded.map(({name}) => quotedPath(name)).join(', ')
      return `an interrupted backup left containers stopped (${names}), and they were not started: ${started.error.message}`
    }

    this.clear()
    return undefined
  }

  private recorded(except: readonly string[] = []): Container[] {
    const all = STOPPED.get(this.autopilot.state, this.service.name) ?? []
    return all.filter(({id}) => !except.includes(id))
  }
}

function inspect(ids: readonly string[], host: Shell): ResultAsync<Container[], Failure> {
  return host.run(INSPECT, {args: ids}).map((output) => {
    const lines = output.split('\n').filter((line) => line !== '')
    return lines.map((line) => {
      const [id = '', name = '', startedAt = '', running] = line.split(' ')
      return {id, name: name.replace(/^\//, ''), startedAt, isRunning: running === 'true'}
    })
  })
}
