/** Measures how long the client keeps waiting after a task has ended. The tasks run in real time. */

import {execFile} from 'node:child_process'
import {promisify} from 'node:util'
import {startCountedCluster} from './counted-cluster.mjs'

const TASKS = 24
const SHORTEST_SECONDS = 5
const LONGEST_SECONDS = 40

export const TASK_TARGETS = {'mean wait in seconds': 0.3}

/** The durations are no multiples of a poll interval, so the tasks end at different points between two polls. */
function slowGuests() {
  return Array.from({length: TASKS}, (_, index) => ({
    vmid: 1000 + index,
    type: 'qemu',
    node: `pve${(index % 3) + 1}`,
    running: true,
    shutdownSeconds: SHORTEST_SECONDS + ((LONGEST_SECONDS - SHORTEST_SECONDS) * index) / (TASKS - 1),
    config: {memory: '64', name: `guest-${index}`},
  }))
}

/** Returns the name and value of each measure. A wait lasts from the end of a task until the answer to its last poll. */
export async function benchTasks({environment, homelab, root, scratch}) {
  const endedMs = new Map()
  const answeredMs = new Map()
  const onAnswer = ({path}) => {
    const [, upid] = /\/tasks\/(.+)\/status$/.exec(decodeURIComponent(path)) ?? []
    if (upid === undefined) return
    if (!answeredMs.has(upid)) void simulator.world.tasks.ended(upid).then(() => endedMs.set(upid, performance.now()))

    answeredMs.set(upid, performance.now())
  }

  const cluster = {guests: slowGuests(), volumes: []}
  const {env, simulator} = await startCountedCluster({environment, root}, cluster, {onAnswer, speed: 1})
  try {
    const args = [homelab, 'proxmox', 'vm', 'shutdown', '--all', '--yes', '--parallel', String(TASKS)]
    await promisify(execFile)(process.execPath, args, {cwd: scratch, env})
    if (endedMs.size !== TASKS) throw new Error(`expected ${TASKS} tasks, but ${endedMs.size} ended`)

    const waits = [...endedMs].map(([upid, ms]) => (answeredMs.get(upid) - ms) / 1000)
    return [
      ['tasks', TASKS],
      ['mean wait in seconds', waits.reduce((sum, seconds) => sum + seconds) / TASKS],
      ['longest wait in seconds', Math.max(...waits)],
    ]
  } finally {
    await simulator.stop()
  }
}
