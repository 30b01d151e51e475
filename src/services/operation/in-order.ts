/** A unit of work that may depend on other units. */
interface Unit {
  readonly vmids: readonly number[]
  /** VMIDs of units that must be finished first. */
  readonly after: readonly number[]
}

/**
 * Runs units in parallel, each one after those that it depends on.
 * @param act returns true if the unit has succeeded; units that depend on a failed one are not started
 * @param mayBegin checked before each start
 */
export async function inOrder<U extends Unit>(
  units: readonly U[],
  parallel: number,
  act: (unit: U) => Promise<boolean>,
  mayBegin: () => boolean,
): Promise<void> {
  const waiting = [...units]
  const open = new Set(units.flatMap(({vmids}) => vmids))
  const running = new Set<Promise<void>>()
  for (;;) {
    while (mayBegin() && running.size < parallel) {
      const at = waiting.findIndex(({after}) => after.every((vmid) => !open.has(vmid)))
      const [unit] = at < 0 ? [] : waiting.splice(at, 1)
      if (unit === undefined) break

      const work = act(unit).then((well) => {
        running.delete(work)
        if (well) for (const vmid of unit.vmids) open.delete(vmid)
      })
      running.add(work)
    }

    if (running.size === 0) return

    await Promise.race(running)
  }
}
