/** The two sites of the autopilot demo: a simulated server with a NAS, and a laptop that is logged in to it. */

import fs from 'node:fs'
import {delimiter, join} from 'node:path'
import {env, folder} from './session.mjs'

/**
 * Starts a server with the named guests of the fixture `home`, and destroys it and the laptop's files after `work`.
 * `work` gets the simulator and the laptop's config folder.
 */
export async function atSite(guestNames, work) {
  const {startSimulator} = await import('homelab/simulator')
  const {home} = await importSource('src/simulator/fixtures/home.ts')
  const {NodeArchives} = await importSource('test/helpers/autopilot/fire/node-archives.ts')
  const guests = home.guests.filter(({config}) => guestNames.includes(config.name ?? config.hostname))
  const simulator = await startSimulator({
    fixture: {...home, guests, backupJobs: []},
    speed: 'instant',
    interference: {before: () => void archives.sync()},
  })
  const laptop = fs.mkdtempSync(join(folder, 'laptop-'))
  const archives = new NodeArchives(simulator, laptop)
  Object.assign(env, archives.env, {
    HOME: laptop,
    HOMELAB_CONFIG_DIR: laptop,
    HOMELAB_ENDPOINTS: simulator.url,
    HOMELAB_FINGERPRINT: simulator.fingerprint,
    HOMELAB_TOKEN_ID: simulator.tokenId,
    HOMELAB_TOKEN_SECRET: simulator.tokenSecret,
    HOMELAB_POLL_INTERVAL: '10ms',
    // Without a terminal, a busy machine would print a line for each step.
    HOMELAB_STEP_DELAY_MS: '3600000',
    PATH: `${archives.programs}${delimiter}${process.env.PATH}`,
  })
  try {
    await work(simulator, laptop)
  } finally {
    await simulator.stop()
    fs.rmSync(laptop, {recursive: true})
  }
}

async function importSource(path) {
  await import('../sources.mjs')
  return import(`../../${path}`)
}
