import {spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {ConfigFolder} from '../helpers/cli/config-folder.js'

const SERVICES = 1000
const ROUNDS = 4
const INTERVAL_MS = 60_000
const bin = fileURLToPath(new URL('../../bin/run.js', import.meta.url))

describe(`${SERVICES} checks a minute`, () => {
  it('health checks start on time, and use little CPU and memory', async () => {
    const folder = new ConfigFolder()
    const arrivals = new Map<string, number[]>()
    let count = 0
    const server = http.createServer(({url = ''}, response) => {
      arrivals.set(url, [...(arrivals.get(url) ?? []), Date.now()])
      count++
      response.end('ok')
    })
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    const {port} = server.address() as AddressInfo
    const services = Array.from({length: SERVICES}, (_, at) => ({
      name: `s${at}`,
      type: 'generic',
      backup: false,
      health_checks: [{type: 'http', url: `http://127.0.0.1:${port}/${at}`}],
    }))
    const monitoring = {interval: `${INTERVAL_MS / 1000}s`}
    const file = folder.write('homelab-autopilot.yaml', JSON.stringify({services, monitoring}))
    const child = spawn(process.execPath, [bin, 'autopilot', 'serve', '--listen', '127.0.0.1:0', '--file', file], {
      env: {...process.env, HOMELAB_CONFIG_DIR: folder.path},
      stdio: 'ignore',
    })
    const rounds = async (most: number): Promise<void> => {
      while (count < most * SERVICES) await new Promise((resolve) => void setTimeout(resolve, 100))
    }

    await rounds(1)
    const started = Date.now()
    const before = processorMs(child.pid!)
    await rounds(ROUNDS)
    const share = (processorMs(child.pid!) - before) / (Date.now() - started)
    const memory = Number(
      /VmHWM:\s+(\d+)/.exec(fs.readFileSync(path.join('/proc', String(child.pid), 'status'), 'utf8'))?.[1],
    )
    child.kill('SIGTERM')
    await once(child, 'exit')
    server.close()
    folder.remove()
    // The first check of all is at the start; then each service has a time of its own.
    const late = [...arrivals.values()].flatMap(([, first = 0, ...more]) =>
      more.map((time, at) => time - first - (at + 1) * INTERVAL_MS),
    )
    const found = {latestMs: Math.max(...late), processor: share, memoryMib: Math.round(memory / 1024)}
    process.stdout.write(`    ${JSON.stringify(found)}\n`)
    expect(found.latestMs).to.be.at.most(1000)
    expect(found.processor).to.be.at.most(0.25)
    expect(found.memoryMib).to.be.at.most(250)
  }).timeout(ROUNDS * INTERVAL_MS * 2)
})

/** Linux counts in hundredths of a second. */
function processorMs(pid: number): number {
  const fields = fs.readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ')
  return (Number(fields[11]) + Number(fields[12])) * 10
}
