import {routes} from '../../../src/simulator/api/routes.js'
import {startBackupScheduler} from '../../../src/simulator/backup/scheduler.js'
import {startHighAvailability} from '../../../src/simulator/ha/start.js'
import type {State} from '../../../src/simulator/kernel/state.js'
import {steady, type Performance} from '../cli/transcript.js'
import type {TestCluster} from './cluster.js'

/** `/vms VM.Audit`: a privilege on a top path and all below. */
export type Grant = string

export interface Observed {
  readonly outcome: Performance
  /** The privileges that the server checked. */
  readonly checked: readonly Grant[]
  /** Returns the smallest set of grants that gives the same effect, or undefined if the command is not repeatable. */
  needed(): Promise<readonly Grant[] | undefined>
}

/** Finds the privileges that a command needs by rerunning it with fewer and fewer. */
export class NeededPrivileges {
  private readonly checked = new Set<Grant>()
  private allowed: ReadonlySet<Grant> | undefined

  constructor(private readonly cluster: TestCluster) {
    const {access} = cluster.simulator.world
    const privilegesOn = access.privilegesOn.bind(access)
    const watched: typeof access.privilegesOn = (user, path) => {
      const granted = privilegesOn(user, path)
      if (user !== cluster.simulator.tokenId || path === undefined) return granted

      const grant = (privilege: string): Grant => `${/^\/[^/]*/.exec(path)![0]} ${privilege}`
      const isAllowed = (privilege: string): boolean => this.allowed?.has(grant(privilege)) ?? true
      const left = new Map([...granted].filter(([privilege]) => isAllowed(privilege)))
      left.has = (privilege) => {
        if (granted.has(privilege)) this.checked.add(grant(privilege))
        return granted.has(privilege) && isAllowed(privilege)
      }

      return left
    }

    access.privilegesOn = watched
    access.privilegeNames = (user, path) => watched(user, path) as unknown as ReadonlySet<string>
  }

  /** Runs a command with all privileges. */
  async observe(run: () => Promise<Performance>): Promise<Observed> {
    await this.tasksEnd()
    const restore = keepState(this.cluster)
    this.checked.clear()
    const outcome = await run()
    const checked = [...this.checked].toSorted()
    return {
      outcome,
      checked,
      needed: async () => {
        await this.tasksEnd()
        const restoreLast = keepState(this.cluster)
        const again = async (allowed?: ReadonlySet<Grant>): Promise<Performance> => {
          restore()
          this.allowed = allowed
          const performance = await run()
          this.allowed = undefined
          return performance
        }

        // The result can differ from the first run, because running guests have restarted.
        const whole = await again()
        const isRepeatable = whole.changes.length > 0 === outcome.changes.length > 0
        const needed = isRepeatable
          ? await this.smallest(checked, async (allowed) => effectOf(await again(allowed)) === effectOf(whole))
          : undefined
        restoreLast()
        return needed
      },
    }
  }

  private async smallest(
    checked: readonly Grant[],
    isEnough: (grants: ReadonlySet<Grant>) => Promise<boolean>,
  ): Promise<readonly Grant[] | undefined> {
    /** With fewer privileges the server may check different ones. Adds those until the command succeeds. */
    const extended = async (
      grants: readonly Grant[],
      isWanted: (grant: Grant) => boolean,
    ): Promise<readonly Grant[] | undefined> => {
      const all = new Set(grants)
      for (;;) {
        this.checked.clear()
        if (await isEnough(all)) return [...all]

        const more = [...this.checked].filter((grant) => !all.has(grant) && isWanted(grant))
        if (more.length === 0) return undefined

        for (const grant of more) all.add(grant)
      }
    }

    let needed = await extended(checked, () => true)
    if (needed === undefined) return undefined

    const tried = new Set<Grant>()
    for (;;) {
      const [grant] = needed
        .filter((candidate: Grant) => !tried.has(candidate))
        .toSorted((a, b) => powerOf(b) - powerOf(a))
      if (grant === undefined) return needed.toSorted()

      tried.add(grant)
      const others: readonly Grant[] = needed.filter((other) => other !== grant)
      // The server may take several lesser privileges for a greater one.
      needed = (await extended(others, (other) => !tried.has(other) && powerOf(other) < powerOf(grant))) ?? needed
    }
  }

  /** Waits for tasks, because a state with running tasks cannot be restored. Console tasks keep running. */
  private async tasksEnd(): Promise<void> {
    const {simulator} = this.cluster
    for (let turn = 0; turn < 100 && simulator.world.tasks['running'].size > 0; turn++) {
      await simulator.advance(1)
      await new Promise(setImmediate)
    }
  }
}

/** The effect of a command: its changes or, if there are none, its output without volatile numbers. */
const effectOf = ({changes, exitCode, stdout}: Performance): string =>
  JSON.stringify([
    exitCode,
    changes.length > 0 ? changes : steady(stdout).replaceAll(/[\d.]+ ?(%|([KMGT]i)?B\b)/g, '0$1'),
  ])

/** How much a privilege allows, roughly. */
function powerOf(grant: Grant): number {
  if (grant.startsWith('/ ')) return 3
  // On a pool they hold for all its guests.
  if (grant.startsWith('/pool VM.')) return 2.5
  if (/\.(Allocate|Modify)$/.test(grant)) return 2
  return grant.endsWith('Audit') ? 0 : 1
}

/** Saves the state of an idle cluster, and returns a function that restores it. */
export function keepState({simulator: {world}}: TestCluster): () => void {
  const copy = (value: unknown): unknown => (Array.isArray(value) ? [...(value as unknown[])] : value)
  const kept = Object.entries(world.store['snapshot']()).map(
    ([name, entries]) => [name, entries.map(([key, value]) => [key, copy(value)] as const)] as const,
  )
  return () => {
    world.restart()
    for (const [name, entries] of kept) {
      const collection = world.store.of(name as keyof State)
      for (const [key, value] of entries) collection.put(key, copy(value) as never)
    }

    world.resume()
    startHighAvailability(world, routes)
    startBackupScheduler(world)
  }
}
