/** Measures what hung guest agents cost `doctor` and the daemon. The simulator runs in real time. */

import {execFile, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import path from 'node:path'
import {setTimeout} from 'node:timers/promises'
import {startCountedCluster} from './counted-cluster.mjs'

const VMS = 100
const INTERVAL_SECONDS = 2
const DAEMON_SECONDS = 30

export const AGENT_TARGETS = {
  'extra seconds of doctor': 10,
  'longest delay of a health check in seconds': 1,
  'agent requests of the daemon per VM': 1,
}

/** Returns the name and value of each measure. Throws if `doctor` or the daemon does not ask the agents. */
export async function benchAgents({environment, homelab, root, scratch}) {
  const guests = Array.from({length: VMS}, (_, index) => {
    const vmid = 1000 + index
    const config = {agent: '1', memory: '64', name: `guest-${index}`, scsi0: `disks:vm-${vmid}-disk-0,size=8G`}
    return {vmid, type: 'qemu', node: `pve${(index % 3) + 1}`, running: true, agent: index % 10 !== 0, config}
  })
  const storages = [{storage: 'disks', type: 'lvmthin', content: ['images'], totalBytes: 1e13}]
  let asked = 0
  const onAnswer = (request) => {
    if (request.path.endsWith('/get-fsinfo')) asked++
  }

  const fixture = {guests, storages, volumes: []}
  const {env, simulator} = await startCountedCluster({environment, root}, fixture, {onAnswer, speed: 1})
  try {
    const delaySeconds = await longestCheckDelay(homelab, env, fs.mkdtempSync(path.join(scratch, 'agents-')))
    const askedByDaemon = asked
    const before = await doctorSeconds(homelab, env, ['--skip', 'filesystems'])
    const after = await doctorSeconds(homelab, env, [])
    if (askedByDaemon < VMS || asked === askedByDaemon) throw new Error(`only ${asked} agents were asked`)
    return [
      ['seconds of doctor without the check', before],
      ['extra seconds of doctor', after - before],
      ['VMs that doctor asked', asked - askedByDaemon],
      ['longest delay of a health check in seconds', delaySeconds],
      ['agent requests of the daemon per VM', askedByDaemon / VMS],
    ]
  } finally {
    await simulator.stop()
  }
}

async function doctorSeconds(homelab, env, flags) {
  const startMs = performance.now()
  await once(execFile(process.execPath, [homelab, 'doctor', ...flags], {env}), 'exit')
  return (performance.now() - startMs) / 1000
}

/** Runs the daemon with one HTTP check, and returns the longest time between two checks minus their interval. */
async function longestCheckDelay(homelab, env, folder) {
  let lastMs
  let longestMs = 0
  const server = http.createServer((_, response) => {
    if (lastMs !== undefined) longestMs = Math.max(longestMs, performance.now() - lastMs)

    lastMs = performance.now()
    response.end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const check = {type: 'http', url: `http://127.0.0.1:${server.address().port}/`}
  const config = {
    monitoring: {interval: `${INTERVAL_SECONDS}s`},
    services: [{name: 'guest-1', type: 'vm', backup: false, health_checks: [check]}],
  }
  fs.writeFileSync(path.join(folder, 'homelab-autopilot.yaml'), JSON.stringify(config))
  const daemon = spawn(process.execPath, [homelab, 'autopilot', 'serve', '--listen', '127.0.0.1:0'], {
    env: {...env, HOMELAB_CONFIG_DIR: folder, HOMELAB_DATA_DIR: folder},
    stdio: 'ignore',
  })
  const exited = once(daemon, 'exit')
  await setTimeout(DAEMON_SECONDS * 1000)
  const openGapMs = performance.now() - lastMs
  daemon.kill()
  await exited
  server.close()
  if (lastMs === undefined) throw new Error('the daemon ran no health check')
  return Math.max(longestMs, openGapMs) / 1000 - INTERVAL_SECONDS
}
