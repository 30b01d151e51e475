/** Counts the requests of `diff` for a cluster of 200 guests. */
import {execFile} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {pathToFileURL} from 'node:url'
import {promisify} from 'node:util'

const GUESTS = 200
/** The delay of each answer, as on a real server. Without it, requests would hardly overlap. */
const LATENCY_MS = 10

export const MAX_REQUESTS_PER_GUEST = 6

/** Returns one row per command: its name, its requests, the requests per guest, and the most requests at one time. */
export async function benchDiff({environment, homelab, root, scratch}) {
  const {startSimulator} = await import(pathToFileURL(path.join(root, 'dist/simulator/index.js')).href)
  const counts = {all: 0, open: 0, peak: 0}
  const holdAnswer = async () => {
    await new Promise((resolve) => setTimeout(resolve, LATENCY_MS))
    counts.open--
  }
  const before = () => {
    counts.all++
    counts.peak = Math.max(counts.peak, ++counts.open)
    return {holdAnswer}
  }

  const guests = Array.from({length: GUESTS}, (_, index) => ({
    vmid: 1000 + index,
    type: 'qemu',
    node: `pve${(index % 3) + 1}`,
    running: true,
    config: {name: `guest-${index}`, cores: 1, memory: '64', net0: 'virtio,bridge=vmbr0'},
  }))
  const odd = JSON.parse(fs.readFileSync(path.join(root, 'test/fixtures/odd-guests.json'), 'utf8'))
  const simulator = await startSimulator({
    fixture: {...odd, guests, pools: []},
    speed: 'instant',
    interference: {before},
  })
  const env = {
    ...environment,
    HOMELAB_ENDPOINTS: simulator.url,
    HOMELAB_FINGERPRINT: simulator.fingerprint,
    HOMELAB_TOKEN_ID: simulator.tokenId,
    HOMELAB_TOKEN_SECRET: simulator.tokenSecret,
  }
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
