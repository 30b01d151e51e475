/** Measures the CPU time of a real daemon. Needs Linux. */

import {spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {createInterface} from 'node:readline'
import {setTimeout as sleep} from 'node:timers/promises'
import {APP, sum} from './lab.mjs'

const IDLE = {withinMs: 3000, maxSeconds: 0.1}

function cpuSeconds(pid) {
  const tasks = fs.readdirSync(`/proc/${pid}/task`)
  return sum(tasks.map((task) => Number.parseInt(fs.readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8')))) / 1e9
}

/**
 * Starts a daemon, waits until it is idle, and calls `measure` with the CPU seconds until then. `page` returns those of
 * the cheapest of three requests, because the daemon does other work meanwhile.
 */
export async function withDaemon(lab, measure) {
  const args = [APP, 'autopilot', 'serve', '--listen', '127.0.0.1:0']
  const daemon = spawn(process.execPath, args, {cwd: lab.folder, env: lab.env, stdio: ['ignore', 'pipe', 'ignore']})
  const ended = once(daemon, 'exit')
  try {
    const {origin} = await addressOf(daemon)
    daemon.stdout.resume()
    let startSeconds = 0
    for (let before = -Infinity; startSeconds - before > IDLE.maxSeconds; startSeconds = cpuSeconds(daemon.pid)) {
      before = startSeconds
      await sleep(IDLE.withinMs)
    }

    const file = fs.readdirSync(lab.folder, {recursive: true}).find((name) => name.endsWith('dashboard-token'))
    const headers = {Authorization: `Bearer ${fs.readFileSync(lab.path(file), 'utf8').trim()}`}
    const request = async (path) => {
      const before = cpuSeconds(daemon.pid)
      const response = await fetch(origin + path, {headers})
      if (!response.ok) throw new Error(`${path} answers ${response.status}`)

      await response.text()
      return cpuSeconds(daemon.pid) - before
    }

    const page = async (path) => Math.min(await request(path), await request(path), await request(path))
    return await measure({page, startSeconds})
  } finally {
    daemon.kill()
    await ended
  }
}

async function addressOf(daemon) {
  for await (const line of createInterface({input: daemon.stdout})) {
    const [, address] = /^dashboard: (http\S+)/.exec(line) ?? []
    if (address !== undefined) return new URL(address)
  }

  throw new Error('the daemon has ended without an address')
}
