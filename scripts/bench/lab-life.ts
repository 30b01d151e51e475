/** Times the life of a lab on the simulator at real speed, beside a plain script that checks nothing. */

import {execFile} from 'node:child_process'
import fs from 'node:fs'
import https from 'node:https'
import path from 'node:path'
import {json} from 'node:stream/consumers'
import {setTimeout as sleep} from 'node:timers/promises'
import {pathToFileURL} from 'node:url'
import {promisify} from 'node:util'
import pLimit from 'p-limit'
import type {Simulator} from '../../src/simulator/start-simulator.js'

const PHASES = ['create', 'snapshot', 'reset', 'delete'] as const
/** The script works on as many guests at a time as `homelab` does by default. */
const PARALLEL = 4
const POLL_MS = 50
/** After a rollback, a node keeps the lock of a VM for 30 seconds. */
const LOCK_SECONDS = 35
const WARM_UP_SPEED = 20
const TEMPLATE = 9000
const APPLIANCE = 'debian-12'

const MAX_RATIO = 1.15
const MAX_PHASE_RATIO = 1.3
const MAX_APPLY_RATIO = 1.2
/** The start of the program dominates a shorter phase. */
const MIN_PHASE_SECONDS = 3

type Phase = (typeof PHASES)[number]
type Parameters = Readonly<Record<string, number | string>>
type RunPhase = (phase: Phase) => Promise<unknown>

interface Lab {
  readonly title: string
  readonly type: 'lxc' | 'qemu'
  readonly count: number
  readonly nodes: readonly string[]
}

interface Program {
  readonly environment: NodeJS.ProcessEnv
  readonly homelab: string
  readonly root: string
  readonly scratch: string
}

const LABS: readonly Lab[] = [
  {title: '8 VMs', type: 'qemu', count: 8, nodes: ['pve1']},
  {title: '30 VMs on 3 nodes', type: 'qemu', count: 30, nodes: ['pve1', 'pve2', 'pve3']},
  {title: '8 containers', type: 'lxc', count: 8, nodes: ['pve1']},
]

/** The guests of the phase `create`, as a resource file. */
function resourceOf({count, nodes, type}: Lab): object {
  const source =
    type === 'qemu'
      ? {kind: 'vm', template: 'ubuntu-22.04', storage: 'nas'}
      : {kind: 'lxc', template: APPLIANCE, storage: 'local-lvm'}
  const node = nodes.length === 1 ? nodes[0] : 'auto'
  return {...source, name: 'lab', count, node, memory: '256MiB', tags: ['lab'], start: true}
}

function runHomelab(line: string, simulator: Simulator, program: Program): Promise<unknown> {
  const env = {
    ...program.environment,
    HOMELAB_ENDPOINTS: simulator.url,
    HOMELAB_FINGERPRINT: simulator.fingerprint,
    HOMELAB_TOKEN_ID: simulator.tokenId,
    HOMELAB_TOKEN_SECRET: simulator.tokenSecret,
  }
  return promisify(execFile)(process.execPath, [program.homelab, ...line.split(' ')], {cwd: program.scratch, env})
}

function withApply(lab: Lab, simulator: Simulator, program: Program): RunPhase {
  fs.writeFileSync(path.join(program.scratch, 'lab.json'), JSON.stringify(resourceOf(lab)))
  return () => runHomelab('apply -f lab.json --yes', simulator, program)
}

/** The VMs are on the shared storage of their template, and the containers on local storage. */
function withHomelab({count, nodes, type}: Lab, simulator: Simulator, program: Program): RunPhase {
  const topic = type === 'qemu' ? 'vm' : 'lxc'
  const source = type === 'qemu' ? 'ubuntu-22.04 --storage nas' : `${APPLIANCE} --storage local-lvm`
  const place = nodes.length === 1 ? ` --node ${nodes[0]}` : ''
  const lines = {
    create: `${topic} create lab ${source} --count ${count}${place} --memory 256MiB --tag lab --no-ssh-key --start`,
    snapshot: 'snapshot create -l tag=lab fresh',
    reset: 'snapshot rollback -l tag=lab fresh --yes',
    delete: `${topic} delete -l tag=lab --force --yes`,
  }
  return (phase) => runHomelab(lines[phase], simulator, program)
}

function withScript({count, nodes, type}: Lab, {tokenId, tokenSecret, url}: Simulator): RunPhase {
  const headers = {Authorization: `PVEAPIToken=${tokenId}=${tokenSecret}`, 'Content-Type': 'application/json'}
  const ask = <Data>(method: string, route: string, parameters?: Parameters) =>
    new Promise<Data>((resolve, reject) => {
      const body = parameters === undefined ? '' : JSON.stringify(parameters)
      const options = {method, headers: {...headers, 'Content-Length': body.length}, rejectUnauthorized: false}
      const request = https.request(`${url}/api2/json${route}`, options, (response) => {
        if (response.statusCode !== 200) reject(new Error(`${method} ${route}: ${response.statusMessage}`))

        json(response).then((reply) => resolve((reply as {data: Data}).data), reject)
      })
      request.on('error', reject).end(body)
    })

  const task = async (method: string, route: string, parameters?: Parameters): Promise<void> => {
    const upid = await ask<string>(method, route, parameters)
    const status = `/nodes/${upid.split(':')[1]}/tasks/${encodeURIComponent(upid)}/status`
    for (;;) {
      const {exitstatus} = await ask<{exitstatus?: string}>('GET', status)
      if (exitstatus === undefined) await sleep(POLL_MS)
      else if (exitstatus === 'OK' || exitstatus.startsWith('WARNINGS')) return
      else throw new Error(`${method} ${route}: ${exitstatus}`)
    }
  }

  const create = async (node: string, vmid: number): Promise<void> => {
    const settings = {memory: 256, tags: 'lab'}
    if (type === 'qemu') {
      const clone = {newid: vmid, name: `lab-${vmid}`, full: 1, storage: 'nas', target: node}
      await task('POST', `/nodes/pve1/qemu/${TEMPLATE}/clone`, clone)
      return task('POST', `/nodes/${node}/qemu/${vmid}/config`, settings)
    }

    const files = await ask<{volid: string}[]>('GET', `/nodes/${node}/storage/local/content?content=vztmpl`)
    const ostemplate = files.find(({volid}) => volid.includes(APPLIANCE))!.volid
    return task('POST', `/nodes/${node}/lxc`, {vmid, ostemplate, rootfs: 'local-lvm:8', unprivileged: 1, ...settings})
  }

  // Deletions on a shared storage compete for its lock, and the loser leaves its disks behind.
  const deletions = pLimit(type === 'qemu' ? 1 : PARALLEL)
  const step = async (phase: Phase, index: number): Promise<void> => {
    const [node, vmid] = [nodes[index % nodes.length]!, 500 + index]
    const guest = `/nodes/${node}/${type}/${vmid}`
    if (phase === 'snapshot') return task('POST', `${guest}/snapshot`, {snapname: 'fresh'})
    if (phase === 'delete') {
      await task('POST', `${guest}/status/stop`, {})
      return deletions(() => task('DELETE', guest))
    }

    await (phase === 'create' ? create(node, vmid) : task('POST', `${guest}/snapshot/fresh/rollback`, {}))
    return task('POST', `${guest}/status/start`, {})
  }

  return (phase) => pLimit(PARALLEL).map(Array.from({length: count}), (_, index) => step(phase, index))
}

/** The seconds of each phase, on a new cluster. */
async function timePhases(
  root: string,
  client: (simulator: Simulator) => RunPhase,
  speed = 1,
  phases: readonly Phase[] = PHASES,
): Promise<number[]> {
  const {startSimulator} = await import(pathToFileURL(path.join(root, 'dist/simulator/index.js')).href)
  const simulator: Simulator = await startSimulator({fixture: 'demo', speed})
  try {
    // The demo cluster's third node has no access to the shared storage.
    const sharing = {method: 'PUT', path: '/storage/nas', params: {delete: 'nodes'}, user: 'root@pam', via: 'pve1'}
    await simulator.router.handle(simulator.world, sharing)
    await simulator.advance(LOCK_SECONDS)

    const run = client(simulator)
    const seconds: number[] = []
    for (const phase of phases) {
      if (phase === 'delete') await simulator.advance(LOCK_SECONDS)

      const startMs = performance.now()
      await run(phase)
      seconds.push((performance.now() - startMs) / 1000)
    }

    return seconds
  } finally {
    await simulator.stop()
  }
}

/** Returns the rows of a table, and the number of ratios that are over their target. */
export async function benchLabLife(program: Program): Promise<{rows: string[][]; missed: number}> {
  const rows = [['', 'homelab, s', 'script, s', 'ratio', '']]
  let missed = 0
  const add = (name: string, ours: number, script: number, target: number | undefined): void => {
    const ratio = ours / script
    const isOver = target !== undefined && ratio > target
    if (isOver) missed++

    const verdict = target === undefined ? '' : `${isOver ? 'over' : 'within'} ${target}`
    rows.push([name, ours.toFixed(1), script.toFixed(1), ratio.toFixed(2), verdict])
  }

  const sum = (seconds: readonly number[]) => seconds.reduce((total, part) => total + part)
  for (const lab of LABS) {
    const homelab = (simulator: Simulator) => withHomelab(lab, simulator, program)
    // The first use of each command fills the cache of compiled code, as it does once after an installation.
    await timePhases(program.root, homelab, WARM_UP_SPEED)

    const ours = await timePhases(program.root, homelab)
    const script = await timePhases(program.root, (simulator) => withScript(lab, simulator))

    add(lab.title, sum(ours), sum(script), MAX_RATIO)
    for (const [index, phase] of PHASES.entries()) {
      const seconds = script[index]!
      add(`  ${phase}`, ours[index]!, seconds, seconds > MIN_PHASE_SECONDS ? MAX_PHASE_RATIO : undefined)
    }

    const apply = (simulator: Simulator) => withApply(lab, simulator, program)
    await timePhases(program.root, apply, WARM_UP_SPEED, ['create'])
    add('  apply, beside create', sum(await timePhases(program.root, apply, 1, ['create'])), ours[0]!, MAX_APPLY_RATIO)
  }

  return {rows, missed}
}
