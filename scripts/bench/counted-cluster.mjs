import fs from 'node:fs'
import path from 'node:path'
import {pathToFileURL} from 'node:url'

/** The delay of each answer, as on a real server. Without it, requests would hardly overlap. */
const LATENCY_MS = 10

/**
 * Starts a simulator of three nodes that counts its requests: `all`, and the `peak` at one time.
 * @param changes the parts of the fixture to replace
 * @param options the simulator's `speed`, and `onAnswer`, which gets each request as its answer is sent
 */
export async function startCountedCluster({environment, root}, changes, {onAnswer, speed = 'instant'} = {}) {
  const {startSimulator} = await import(pathToFileURL(path.join(root, 'dist/simulator/index.js')).href)
  const counts = {all: 0, open: 0, peak: 0}
  const holdAnswer = async (request) => {
    await new Promise((resolve) => setTimeout(resolve, LATENCY_MS))
    counts.open--
    onAnswer?.(request)
  }

  const before = (request) => {
    counts.all++
    counts.peak = Math.max(counts.peak, ++counts.open)
    return {holdAnswer: () => holdAnswer(request)}
  }

  const odd = JSON.parse(fs.readFileSync(path.join(root, 'test/fixtures/odd-guests.json'), 'utf8'))
  const simulator = await startSimulator({
    fixture: {...odd, pools: [], ...changes},
    speed,
    interference: {before},
  })
  const env = {
    ...environment,
    HOMELAB_ENDPOINTS: simulator.url,
    HOMELAB_FINGERPRINT: simulator.fingerprint,
    HOMELAB_TOKEN_ID: simulator.tokenId,
    HOMELAB_TOKEN_SECRET: simulator.tokenSecret,
  }
  return {counts, env, simulator}
}
