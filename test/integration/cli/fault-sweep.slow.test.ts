import fs from 'node:fs'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import type {RunningCommand} from '../../helpers/cli/run-command.js'
import {useHomelab} from '../../helpers/fixture.js'
import type {Interceptor, SentRequest} from '../../helpers/proxmox/cluster.js'
import {keepState} from '../../helpers/proxmox/needed-privileges.js'

/** Each command, with the commands that prepare it. */
const SCENARIOS: Readonly<Record<string, readonly string[]>> = {
  'backup restore git --as web --if-not-exists': ['backup run git --storage nas'],
  'backup restore proxy --as web --if-not-exists': ['backup run proxy --storage nas'],
  'backup restore git@latest --in-place --stop --start --yes': [
    'backup run git --storage nas',
    'vm config set git description=newer',
  ],
  'snapshot create git clean --if-not-exists': [],
  'snapshot rollback git clean --start --yes': ['snapshot create git clean', 'vm config set git onboot=0'],
  'snapshot delete git clean --if-exists --yes': ['snapshot create git clean'],
  'vm migrate git --to pve1 --yes': [],
  'node drain pve2 --parallel 1 --yes': [],
  'storage drain local-lvm --to nas --node pve1 --exclude db --exclude 9001 --shutdown --yes': [],
  'job set mine --add proxy --schedule 03:30': ['job create git --id mine --schedule 02:00 --storage nas'],
}

const BUSY = {status: 596, reason: 'Connection timed out', body: ''}
const GONE = {status: 400, reason: 'the client is gone', body: ''}
/** The connection sends a read this often before it gives up. */
const READ_ATTEMPTS = 3
const WRITE_FAULTS = ['busy node', 'lost reply', 'kill', 'SIGTERM'] as const

/** Returns a function that names the requests of one run. Unlike positions, names do not depend on the number of polls. */
function stepNamer(): (request: SentRequest) => string {
  let writes = 0
  return ({method, path: address}) => {
    const stable = decodeURIComponent(address)
      .replace(/UPID:[^/]*/, 'UPID')
      .replace(/\d{4}_[\d_-]+/, 'TIME')
    const name = `${method} ${stable} after ${writes} writes`
    if (method !== 'GET') writes++
    return name
  }
}

function faultAt(step: string, fault: (typeof WRITE_FAULTS)[number], command: RunningCommand): Interceptor {
  const nameOf = stepNamer()
  let hits = 0
  return (request) => {
    if (fault === 'kill' && hits > 0) return {answer: GONE}
    if (nameOf(request) !== step || ++hits > READ_ATTEMPTS) return undefined
    if (fault === 'busy node') return {answer: BUSY}
    if (fault === 'lost reply') return {drop: 'after'}
    if (fault === 'kill') return {replace: GONE}
    return {holdAnswer: async () => command.signal('SIGTERM')}
  }
}

describe('a fault at each step of a command', () => {
  const homelab = useHomelab({cluster: {pveVersion: '9.2'}, defaults: () => ({env: {HOMELAB_POLL_INTERVAL: '10ms'}})})
  const volumes = () => [...homelab.cluster.simulator.world.store.of('volumes').values()].map(({volid}) => volid)

  /** Guests and jobs after all tasks have ended, without the values that are random or depend on the time. */
  async function endState(): Promise<unknown> {
    const {store} = homelab.cluster.simulator.world
    while ([...store.of('tasks').values()].some(({status}) => status === undefined)) await sleep(10)
    homelab.cluster.simulator.sendUpdates()
    const guests = [...store.of('guests').values()]
      .toSorted((a, b) => a.vmid - b.vmid)
      .map(({config, node, run: running, snapshots = {}}) => ({
        node,
        config,
        isRunning: Boolean(running),
        snapshots: Object.keys(snapshots),
      }))
    const text = JSON.stringify({guests, jobs: [...store.of('backupJobs').values()]})
      .replaceAll(/(?:[\dA-F]{2}:){5}[\dA-F]{2}/g, 'MAC')
      .replaceAll(/[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/g, 'UUID')
      .replaceAll(/(?<=-disk-)\d+/g, 'N')
    return JSON.parse(text)
  }

  for (const [line, setup] of Object.entries(SCENARIOS)) {
    it(`"${line}" reports its work after a fault at any request, and a retry finishes it`, async function () {
      this.timeout(900_000)
      const {cluster} = homelab
      for (const preparation of setup) await homelab.json(preparation)

      const reset = keepState(cluster)
      const backups = volumes().filter((volume) => volume.includes(':backup/'))
      const steps = new Set<string>()
      const nameOf = stepNamer()
      cluster.intercept = (request) => void steps.add(nameOf(request))
      await homelab.json(line)
      const expected = await endState()

      let failures = 0
      for (const step of steps) {
        const isRead = step.startsWith('GET')
        for (const fault of isRead ? (['busy node'] as const) : WRITE_FAULTS) {
          reset()
          cluster.simulator.sendUpdates()
          fs.rmSync(path.join(homelab.folder.path, 'state'), {recursive: true, force: true})
          cluster.requests.length = 0
          const command = homelab.start(`${line} --json`)
          cluster.intercept = faultAt(step, fault, command)
          const {exitCode, json, stdout} = await command
          cluster.intercept = undefined
          const title = `${fault} at ${step}: ${stdout}`
          if (exitCode !== 0) {
            failures++
            const {error} = json()
            if (isRead && cluster.requests.some(({method}) => method !== 'GET')) {
              expect(error.message, title).to.contain('Already done')
              expect(error.hint, title).not.to.contain('without a safety copy')
            }

            await endState()
            const retried = await homelab.start(`${line} --json`)
            expect(retried.exitCode, title + retried.stdout).to.equal(0)
          }

          expect(await endState(), title).to.deep.equal(expected)
          expect(volumes(), title).to.include.members(backups)
        }
      }

      expect(failures).to.be.above(0)
    })
  }
})
