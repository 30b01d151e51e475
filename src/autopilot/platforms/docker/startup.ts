/** Judges the containers of an application while an update or a restore waits for them. */

import {awakeTime, type Clock} from '../../../domain/time/clock.js'
import {containerProblems, type Container, type ExpectedService} from './compose/types.js'

/** A container keeps crashing if it has crashed this often, and still does so after `CRASHING_MS`. */
const MIN_CRASHES = 3
/** Many applications crash until their database is ready, which nothing may announce. */
const CRASHING_MS = 30_000
/** The longest wait for the first result of a Docker health check, after its start period. */
const MAX_FIRST_CHECK_MS = 900_000

export interface StartupState {
  readonly problem: string | undefined
  /** True if a container has ended with an error, or keeps crashing. */
  readonly isFinal: boolean
  /** True if the only problem is that containers are starting, or that jobs are running. */
  readonly isStarting: boolean
  /** The services that were never started, if that is the only problem. */
  readonly startable: readonly string[]
  /** How long Docker's health checks allow for the start, in ms. */
  readonly graceMs: number
}

/** Compares each reading with the previous one, because a container in a crash loop can look healthy at all of them. */
export class StartupJudge {
  private previous: readonly Container[] = []
  /** When each container was first seen to crash, by its ID. */
  private readonly firstCrashes = new Map<string, number>()

  constructor(private readonly clock: Clock) {}

  /** @param all each with the name of its service. Those of other services are ignored. */
  judge(services: readonly ExpectedService[], all: readonly Container[]): StartupState {
    const serviceOf = (container: Container) => services.find(({name}) => name === container.service)
    const containers = all.filter((container) => serviceOf(container) !== undefined)
    const jobs = containers.filter((container) => container.status === 'running' && serviceOf(container)!.isJob)
    const restarted = containers.filter((container) => this.hasRestarted(container))
    const looping = this.findLooping(containers, jobs)
    this.previous = containers

    const problems = containerProblems(services, all)
    const waiting = problems.filter(({state}) => state === 'starting')
    const unstarted = problems.filter(({isUnstarted}) => isUnstarted)
    const texts = [
      ...problems.map(({text}) => text),
      ...jobs.map(({service}) => `the job ${service} has not finished`),
      ...restarted
        .filter(({status}) => status === 'running')
        .map((container) => `${container.service} ${looping.includes(container) ? 'keeps crashing' : 'has restarted'}`),
    ]
    const created = containers.filter(({status}) => status === 'created').map(({service = ''}) => service)
    return {
      problem: texts.length === 0 ? undefined : texts.join(', '),
      isFinal: looping.length > 0 || containers.some(({exitCode, status}) => status === 'exited' && exitCode !== 0),
      isStarting: texts.length === waiting.length + jobs.length,
      startable: texts.length === unstarted.length ? [...new Set(created)] : [],
      graceMs: Math.max(0, ...containers.map((container) => graceOf(container))),
    }
  }

  private earlier({id}: Container): Container | undefined {
    return this.previous.find((other) => other.id === id)
  }

  private hasRestarted(container: Container): boolean {
    const earlier = this.earlier(container)
    const hadStarted = earlier?.status === 'running' || earlier?.status === 'restarting'
    return hadStarted && earlier.startedAt !== container.startedAt
  }

  /** Returns the containers that have just crashed again, although nothing that they may need is still on its way. */
  private findLooping(containers: readonly Container[], jobs: readonly Container[]): Container[] {
    const now = awakeTime(this.clock)
    const crashed = containers.filter((container) => {
      const {restartCount = 0} = container
      return restartCount > (this.earlier(container)?.restartCount ?? restartCount)
    })
    for (const {id} of [...crashed, ...containers.filter(({status}) => status === 'restarting')]) {
      if (!this.firstCrashes.has(id)) this.firstCrashes.set(id, now)
    }

    const isOnItsWay = (container: Container): boolean =>
      container.status === 'running' &&
      !this.firstCrashes.has(container.id) &&
      (jobs.includes(container) || container.health === 'starting' || container.health === 'unhealthy')
    if (containers.some((container) => isOnItsWay(container))) {
      for (const id of this.firstCrashes.keys()) this.firstCrashes.set(id, now)
    }

    return crashed.filter(({id, restartCount = 0}) => {
      return restartCount >= MIN_CRASHES && now - this.firstCrashes.get(id)! >= CRASHING_MS
    })
  }
}

/** Docker has no verdict before its first check, which a long `interval` delays. */
function graceOf({health, healthTimes}: Container): number {
  const {checkMs = 0, startPeriodMs = 0} = healthTimes ?? {}
  return startPeriodMs + (health === 'starting' ? Math.min(checkMs, MAX_FIRST_CHECK_MS) : 0)
}
