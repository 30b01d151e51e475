/** Counts the requests of `diff` for a cluster of 200 guests. */

import {execFile} from 'node:child_process'
import {promisify} from 'node:util'
import {startCountedCluster} from './counted-cluster.mjs'

const GUESTS = 200

export const MAX_REQUESTS_PER_GUEST = 6

/** Returns one row per command: its name, its requests, the requests per guest, and the most requests at one time. */
export async function benchDiff({environment, homelab, root, scratch}) {
  const guests = Array.from({length: GUESTS}, (_, index) => ({
    vmid: 1000 + index,
    type: 'qemu',
    node: `pve${(index % 3) + 1}`,
    running: true,
    config: {name: `guest-${index}`, cores: 1, memory: '64', net0: 'virtio,bridge=vmbr0'},
  }))
  const {counts, env, simulator} = await startCountedCluster({environment, root}, {guests})
  const rows = []
  try {
    for (const args of [
      ['export', '--to', 'cluster'],
      ['diff', '-f', 'cluster'],
      ['diff', '-f', 'cluster', '--all'],
    ]) {
      Object.assign(counts, {all: 0, peak: 0})
      await promisify(execFile)(process.execPath, [homelab, ...args], {cwd: scratch, env})
      rows.push([args.join(' '), counts.all, counts.all / GUESTS, counts.peak])
    }
  } finally {
    await simulator.stop()
  }

  return rows
}
