import {spawn} from 'node:child_process'
import {once} from 'node:events'
import readline from 'node:readline'
import type {FireLab} from '../../helpers/autopilot/fire/lab.js'
import type {ProcessOutcome} from '../../helpers/cli/run-process.js'
import type {Dice} from '../../helpers/placement/random-clusters.js'

/** A kill follows its milestone by up to this many requests, so that it also hits the reads between two changes. */
const MAX_DELAY = 6

export interface Recovery {
  /** The attempt that was not killed. */
  readonly outcome: ProcessOutcome
  /** The distinct changes and downloads that all attempts have made. */
  readonly milestones: number
  /** The event at which each attempt was killed. */
  readonly kills: readonly string[]
}

export interface KillPlan {
  readonly count: number
  /** The milestones of a recovery that is not killed. */
  readonly milestones: number
  readonly random: Dice
}

/**
 * Runs `recover` until an attempt ends by itself. Kills are placed by progress instead of time: a milestone is a write to the API,
 * an archive that has arrived, a downloaded pack or an event of a container. Work that a resumed attempt repeats is no new milestone.
 */
export async function recover(lab: FireLab, plan?: KillPlan): Promise<Recovery> {
  const {docker, s3, site} = lab
  const points = plan === undefined ? [] : killPoints(plan)
  const reached = new Set<string>()
  const kills: string[] = []
  let isAlive = false

  function observe(event: string, isMilestone: boolean): void {
    if (isMilestone) reached.add(event)

    const [point] = points
    if (!isAlive || point === undefined || reached.size < point.milestone || point.delay-- > 0) return

    isAlive = false
    points.shift()
    kills.push(event)
    site.kill()
  }

  site.onRequest = ({method, path}, arrived) => {
    for (const name of arrived) observe(`arrival of ${name}`, true)

    observe(`${method} ${path}`, method !== 'GET' && !path.startsWith('/simulator/'))
  }

  s3.onRequest = (method, key) => observe(`${method} ${key}`, key.startsWith('data/'))
  const format = '--format={{json .Action}} {{.Actor.ID}}'
  const events = spawn('docker', ['events', '--filter=type=container', format], {env: docker.environment})
  readline.createInterface(events.stdout).on('line', (line) => observe(`docker ${line}`, true))
  try {
    for (;;) {
      isAlive = true
      const outcome = await site.run(['autopilot', 'recover', '--kit', lab.kit, '--yes', '--json'])
      if (outcome.exitCode !== null) return {outcome, milestones: reached.size, kills}
    }
  } finally {
    site.onRequest = undefined
    s3.onRequest = undefined
    events.kill()
    await once(events, 'exit')
  }
}

/** Chooses one point in each of `count` equal parts of the recovery, so that a few kills already hit different phases. */
function killPoints({count, milestones, random}: KillPlan): {readonly milestone: number; delay: number}[] {
  // The last kill needs enough requests after its milestone.
  const span = (milestones - MAX_DELAY) / count
  return Array.from({length: count}, (_, index) => ({
    milestone: Math.floor((index + random.next()) * span),
    delay: random.between(0, MAX_DELAY),
  }))
}
