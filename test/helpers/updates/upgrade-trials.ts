import {err, ok, type Result} from 'neverthrow'
import type {Database} from '../../../src/autopilot/core/state/database.js'
import {AutopilotState} from '../../../src/autopilot/core/state/state.js'
import {Outbox} from '../../../src/autopilot/notifications/outbox.js'
import {NodeUpgrades, recordUpgrade, type UpgradingNodes} from '../../../src/autopilot/updates/nodes/runs.js'
import type {NodeView, UpgradeRules} from '../../../src/autopilot/updates/nodes/upgrade.js'
import {failure, type Failure} from '../../../src/domain/failure.js'
import {memoryDatabase} from '../autopilot/memory-database.js'
import {StubAutopilot} from '../autopilot/stub-autopilot.js'
import {Killed, Mortal} from '../placement/drain-lab.js'
import {dice} from '../placement/random-clusters.js'
import {expectOk} from '../result.js'
import {FakeClock} from '../time/fake-clock.js'

const MINUTE_MS = 60_000
const DAY_MS = 24 * 60 * MINUTE_MS
const IMMORTAL = 0
/** A PID that no process has, so that the locks of a killed process are taken over. */
const DEAD = 2 ** 30
const MAX_LIVES = 100
export const RULES: UpgradeRules = {
  allowQuorumLoss: false,
  withoutBackups: false,
  shutDownBlocked: false,
  withLocalDisks: false,
}

interface LabNode {
  readonly votes: number
  /** True if the node's updates include a kernel. */
  readonly newKernel: boolean
  boots: number
  updated: boolean
  /** The new kernel is installed, but the old one runs. */
  oldKernel: boolean
  away: boolean
  restarts: number
  /** The time at which the running installation ends. */
  installsUntil?: number
  restartsAt?: number
  offUntil?: number
}

interface PowerFailure {
  readonly node: string
  readonly at: number
  readonly forMs: number
}

/** Simulated nodes that install, restart and lose power even if the upgrading process dies. */
class UpgradeLab {
  readonly wrongs: string[] = []

  constructor(
    readonly clock: FakeClock,
    readonly nodes: ReadonlyMap<string, LabNode>,
    private readonly device: {readonly votes: number; readonly connected: boolean} | undefined,
    private failures: readonly PowerFailure[],
    private readonly random: () => number,
  ) {}

  /** Checks whether the online nodes have a majority of the votes. */
  isQuorate(without?: string, all = false): boolean {
    let on = this.device?.connected === true ? this.device.votes : 0
    let total = this.device?.votes ?? 0
    for (const [name, node] of this.nodes) {
      total += node.votes
      if (name !== without && (all || node.offUntil === undefined)) on += node.votes
    }

    return on > total / 2
  }

  state(): string {
    return [...this.nodes]
      .map(([name, {away, oldKernel, restarts, updated}]) => JSON.stringify({name, updated, oldKernel, away, restarts}))
      .join()
  }

  /** Simulates a manual repair. */
  repair(): void {
    this.failures = []
    this.pass(DAY_MS)
  }

  pass(milliseconds: number): void {
    this.clock.advance(Math.ceil(milliseconds))
    const now = this.clock.now()
    for (const {at, forMs, node} of this.failures.filter((outage) => outage.at <= now)) {
      this.off(this.nodes.get(node)!, at + forMs)
    }

    this.failures = this.failures.filter((outage) => outage.at > now)
    for (const node of this.nodes.values()) {
      if (node.installsUntil !== undefined && node.installsUntil <= now) {
        delete node.installsUntil
        node.oldKernel ||= node.newKernel && !node.updated
        node.updated = true
      }

      if (node.restartsAt !== undefined && node.restartsAt <= now) {
        this.off(node, node.restartsAt + (1 + 6 * this.random()) * MINUTE_MS)
      }

      if (node.offUntil !== undefined && node.offUntil <= now) {
        delete node.offUntil
        node.boots++
        node.oldKernel = false
      }
    }
  }

  private off(node: LabNode, until: number): void {
    node.offUntil = Math.max(until, node.offUntil ?? 0)
    delete node.installsUntil
    delete node.restartsAt
  }

  process(mortal: Mortal): UpgradingNodes {
    const on = (name: string): Result<LabNode, Failure> => {
      const node = this.nodes.get(name)!
      return node.offUntil === undefined ? ok(node) : err(failure('unreachable', `${name} does not answer`))
    }

    const safe = (name: string, what: string): void => {
      if (!this.isQuorate(name)) this.wrongs.push(`${what} ${name} takes the quorum away`)
    }

    return {
      startGuests: () => Promise.reject(new Error('only a single node starts guests')),
      inspect: async (name): Promise<NodeView> =>
        mortal.read(() => {
          const node = on(name)
          const members = [...this.nodes].map(([nodeName, {offUntil}]) => ({
            node: nodeName,
            online: offUntil === undefined,
          }))
          return {
            node: name,
            cluster: members.some(({online}) => online)
              ? ok({
                  quorate: this.isQuorate(),
                  members,
                  hasHa: false,
                  votes: new Map([...this.nodes].map(([nodeName, {votes}]) => [nodeName, votes])),
                  ...(this.device !== undefined && {device: {state: '', ...this.device}}),
                })
              : err(failure('unreachable', 'no node answers')),
            system: node.map(({boots, oldKernel}) => ({bootId: `${name}-${boots}`, needsRestart: oldKernel})),
            ...(node.isOk() && {
              activity: {tasks: [], guests: node.value.away ? [] : ['db'], activeStorages: ['local'], unsaved: []},
            }),
          }
        }),
      available: async (name) =>
        mortal.read(() => on(name).map(({updated}) => (updated ? [] : [{name: 'pve-manager'}]))),
      drain: async (name) => {
        safe(name, 'draining')
        mortal.act(() => this.pass(this.random() * 5 * MINUTE_MS))
        return mortal.act(() => on(name).map((node) => void (node.away = true)))
      },
      install: async (name) => {
        safe(name, 'upgrading')
        const started = mortal.act(() =>
          on(name).map((node) => {
            if (!node.away) this.wrongs.push(`${name} is upgraded with its guests`)
            if (!node.updated) node.installsUntil ??= this.clock.now() + this.random() * 20 * MINUTE_MS
          }),
        )
        while (started.isOk() && this.nodes.get(name)!.installsUntil !== undefined) {
          mortal.act(() => this.pass(MINUTE_MS))
        }

        return started
          .andThen(() => on(name))
          .andThen(({updated}) => (updated ? ok({warnings: []}) : err(failure('task-failed', 'interrupted'))))
      },
      restart: async (name, bootId) => {
        mortal.act(() => {
          const node = this.nodes.get(name)!
          if (node.offUntil !== undefined || bootId !== `${name}-${node.boots}` || node.restartsAt !== undefined) return

          safe(name, 'restarting')
          if (!node.oldKernel) this.wrongs.push(`${name} restarts for nothing`)

          node.restarts++
          node.restartsAt = this.clock.now() + this.random() * 3 * MINUTE_MS
        })
        // The answer may be lost.
        return this.random() < 0.5 ? ok(undefined) : err(failure('unreachable', 'connection closed'))
      },
      return: async (name) =>
        mortal.act(() => {
          const node = this.nodes.get(name)!
          if (
            !node.updated ||
            node.oldKernel ||
            node.restartsAt !== undefined ||
            node.offUntil !== undefined ||
            !this.isQuorate()
          ) {
            this.wrongs.push(`guests return to ${name} too early: ${JSON.stringify(node)}`)
          }

          node.away = false
          return ok(undefined)
        }),
    }
  }
}

export interface UpgradeTrials {
  readonly wrongs: readonly string[]
  readonly kills: number
  /** The number of manual interventions. */
  readonly stops: number
  readonly refused: number
}

/** Upgrades random clusters, whose nodes lose their power at random moments, by processes that are killed at random moments. */
export async function upgradeTrials(
  rounds: number,
  seed: number,
  {deaths, powerFailures}: {readonly deaths: number; readonly powerFailures: number},
): Promise<UpgradeTrials> {
  const database = await memoryDatabase()
  const sum = {wrongs: [] as string[], kills: 0, stops: 0, refused: 0}
  let day = 0
  for (let round = 0; round < rounds; round++) {
    const trial = async (lives: number) => upgradeTrial(database, seed + round, lives, powerFailures, ++day)
    const {end, kills, refused, stops, wrongs} = await trial(deaths)
    sum.kills += kills
    sum.stops += stops
    sum.refused += refused ? 1 : 0
    if (powerFailures === 0 && deaths > 0) {
      const calm = await trial(0)
      if (calm.end !== end) wrongs.push(`ends as ${end}, undisturbed as ${calm.end}`)
    }

    sum.wrongs.push(...wrongs.map((wrong) => `seed ${seed + round}: ${wrong}`))
  }

  return sum
}

async function upgradeTrial(database: Database, seed: number, deaths: number, powerFailures: number, day: number) {
  const random = dice(seed).next
  const upTo = (most: number): number => Math.floor(random() * (most + 1))
  const size = 2 + upTo(7)
  const unequal = random() < 0.5
  const nodes = new Map(
    Array.from({length: size}, (_, at): [string, LabNode] => [
      `pve${at + 1}`,
      {
        votes: unequal ? upTo(3) : 1,
        newKernel: random() < 0.7,
        boots: 1,
        updated: random() < 0.1,
        oldKernel: false,
        away: false,
        restarts: 0,
      },
    ]),
  )
  const device = random() < 0.3 ? {votes: random() < 0.5 ? 1 : size - 1, connected: random() < 0.8} : undefined
  const clock = new FakeClock(day * DAY_MS)
  const failures = Array.from({length: upTo(powerFailures)}, () => ({
    node: `pve${1 + upTo(size - 1)}`,
    at: clock.now() + random() * size * 20 * MINUTE_MS,
    forMs: random() * 60 * MINUTE_MS,
  }))
  const chance = dice(seed + 1).next
  const lab = new UpgradeLab(clock, nodes, device, failures, chance)
  const wrongs = lab.wrongs
  const names = [...nodes.keys()]
  let run: string | undefined
  let kills = 0
  let stops = 0
  for (let life = 0; life < MAX_LIVES; life++) {
    const mortal = new Mortal(life < deaths ? 1 + upTo(size * 15) : IMMORTAL, chance() < 0.5)
    const autopilot = new StubAutopilot({
      state: new AutopilotState(database, () => clock.now(), DEAD),
      timing: {
        now: () => clock.now(),
        random: chance,
        sleep: async (milliseconds: number) => mortal.act(() => lab.pass(milliseconds)),
      },
    }).with(Outbox, {announce: () => {}})
    const options = {parallel: 1, signal: new AbortController().signal, nodes: lab.process(mortal)}
    run ??= recordUpgrade(autopilot, names, RULES)
    try {
      const {results} = expectOk(await autopilot.part(NodeUpgrades).resume(run, options))
      const failed = results.find((result) => !result.ok)
      if (failed === undefined) {
        for (const [name, {away, oldKernel, restarts, updated}] of nodes) {
          if (away || oldKernel || !updated || restarts > 1) wrongs.push(`${name} ends as ${lab.state()}`)
        }

        return {end: lab.state(), kills, stops, wrongs, refused: false}
      }

      stops++
      const stuck = names.find((name) => failed.target.endsWith(` ${name}`))!
      lab.repair()
      if (!lab.isQuorate(stuck, true)) {
        if (nodes.get(stuck)!.restarts > 0) wrongs.push(`${stuck} was restarted`)
        return {end: lab.state(), kills, stops, wrongs, refused: true}
      }
    } catch (error) {
      if (!(error instanceof Killed)) throw error

      kills++
    }
  }

  wrongs.push(`does not end: ${lab.state()}`)
  return {end: lab.state(), kills, stops, wrongs, refused: false}
}
