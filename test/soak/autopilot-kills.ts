import {spawn} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'

const FOLDERS = 4

interface Ended {
  readonly exitCode: number | null
  readonly stdout: string
}

/**
 * Kills autopilot runs at random moments and resumes them.
 * @returns the violations: extra, missing or wrong backups, duplicate tasks and lost alerts
 */
export async function autopilotKills({
  random,
  rounds,
  services,
}: {
  /** The number of runs to kill. */
  readonly rounds: number
  /** At least 12: the guests of the fixture and some folders. */
  readonly services: number
  random(): number
}): Promise<readonly string[]> {
  const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-kills-'))
  const cluster = await startCluster({speed: 2000})
  const broken: string[] = []
  try {
    const names = await prepare(cluster, home, services)
    const run = (argv: readonly string[], killAfterMs?: number): Promise<Ended> =>
      homelab(['autopilot', ...argv], {...cluster.env, HOMELAB_CONFIG_DIR: home}, killAfterMs)
    const timed = async (killAfterMs?: number) => {
      const started = performance.now()
      const {exitCode} = await run(['backup', 'run'], killAfterMs)
      return {wasKilled: exitCode === null, tookMs: performance.now() - started}
    }

    let usualMs = (await timed()).tookMs
    for (let round = 1; round <= rounds && broken.length === 0;) {
      const before = {tasks: await tasksOf(cluster), messages: messagesIn(home).length, run: await lastRun(run)}
      const text = `round ${round}, ${random()}`
      const folders = names.filter((name) => name.startsWith('folder'))
      for (const name of folders) fs.writeFileSync(path.join(home, name, 'file'), text)

      const {tookMs, wasKilled} = await timed(random() * usualMs)
      if (!wasKilled) usualMs = tookMs

      const id = await lastRun(run)
      // The run was killed before it recorded or changed anything.
      if (!wasKilled || id === before.run) continue

      for (let attempt = 1; attempt <= 3; attempt++) {
        const resumed = await run(['resume', id, '--json'])
        if (resumed.exitCode !== 0) {
          broken.push(`round ${round}: resume ended with ${resumed.exitCode}: ${resumed.stdout}`)
        }

        if (resumed.exitCode === 0) break
      }

      const steps = JSON.parse((await run(['runs', id, '--json'])).stdout) as {service: string; outcome: string}[]
      const stored = JSON.parse((await run(['backup', 'list', '--json'])).stdout) as {service: string; run: string}[]
      await run(['notify'])
      const sent = messagesIn(home)
        .slice(before.messages)
        .flatMap(({notifications}) => notifications)
      const tasks = [...(await tasksOf(cluster))].filter(([upid]) => !before.tasks.has(upid))
      for (const name of names) {
        const count = {
          'finished steps': steps.filter(({outcome, service}) => service === name && outcome === 'ok').length,
          backups: stored.filter((backup) => backup.service === name && backup.run === id).length,
          messages: new Set(sent.filter(({service}) => service === name).map((message) => message.id)).size,
        }
        for (const [what, found] of Object.entries(count)) {
          if (found !== 1) broken.push(`round ${round}: ${name} has ${found} ${what}`)
        }
      }

      for (const name of folders) {
        const target = path.join(home, 'restored', `${name}-${round}`)
        const {exitCode, stdout} = await run(['backup', 'restore', name, '--to', target, '--json'])
        const restored = exitCode === 0 ? fs.readFileSync(path.join(target, home, name, 'file'), 'utf8') : stdout
        if (restored !== text) broken.push(`round ${round}: ${name} has "${restored}" instead of "${text}"`)
      }

      if (tasks.length !== services - FOLDERS) {
        const ended = tasks.map(
          ([, task]) => `${task.id} ${new Date(task.starttime * 1000).toISOString()} ${task.status}`,
        )
        broken.push(`round ${round}: ${tasks.length} tasks: ${ended.join(', ')}`)
      }

      round++
    }

    return broken
  } finally {
    await cluster.stop()
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  }
}

/** Guests on nodes with the shared storage, and some folders. */
async function prepare(cluster: TestCluster, home: string, services: number): Promise<string[]> {
  const folders = Array.from({length: FOLDERS}, (_, index) => `folder-${index}`)
  for (const name of folders) {
    fs.mkdirSync(path.join(home, name))
    fs.writeFileSync(path.join(home, name, 'file'), name)
  }

  const create = ['vm', 'create', 'guest', '--empty', '--disk', 'nas:1', '--memory', '64', '--node', 'pve1']
  const guests = Array.from({length: services - FOLDERS}, (_, index) => `guest-${index + 1}`)
  const made = await cluster.run(['proxmox', ...create, '--count', String(guests.length), '--json'])
  if (made.exitCode !== 0) throw new Error(made.stdout)

  const file = {
    backup: {storage: 'nas', root: path.join(home, 'backups'), retention: {keep_last: 2}},
    monitoring: {alert_cooldown: '0s'},
    notifications: [{type: 'command', command: ['tee', '-a', path.join(home, 'messages')], on: ['all']}],
    services: [
      ...guests.map((name) => ({name, type: 'vm'})),
      ...folders.map((name) => ({name, type: 'generic', backup_paths: [path.join(home, name)]})),
    ],
  }
  fs.writeFileSync(path.join(home, 'homelab-autopilot.yaml'), JSON.stringify(file))
  return [...guests, ...folders]
}

function messagesIn(
  home: string,
): {readonly notifications: readonly {readonly id: string; readonly service: string}[]}[] {
  const file = path.join(home, 'messages')
  if (!fs.existsSync(file)) return []

  const lines = fs.readFileSync(file, 'utf8').split('\n')
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line))
}

interface Task {
  readonly upid: string
  readonly id: string
  readonly starttime: number
  readonly status?: string
}

async function tasksOf(cluster: TestCluster): Promise<Map<string, Task>> {
  const data = ['-d', 'typefilter=vzdump', '-d', 'limit=100000', '-d', 'source=all']
  const {json} = await cluster.run(['proxmox', 'api', 'get', '/nodes/pve1/tasks', ...data, '--json'])
  return new Map(json<Task[]>().map((task) => [task.upid, task]))
}

async function lastRun(run: (argv: readonly string[]) => Promise<Ended>): Promise<string> {
  return (await run(['runs', '--limit', '1', '-o', 'name'])).stdout.trim()
}

function homelab(argv: readonly string[], env: Readonly<Record<string, string>>, killAfterMs?: number): Promise<Ended> {
  const child = spawn(RUNTIME, [PROGRAM, ...argv], {
    env: {PATH: process.env.PATH, HOMELAB_POLL_INTERVAL: '20ms', ...env},
    stdio: ['ignore', 'pipe', 'ignore'],
  })
  let stdout = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text))
  const timer = killAfterMs === undefined ? undefined : setTimeout(() => child.kill('SIGKILL'), killAfterMs)
  return new Promise((resolve, reject) => {
    child.on('error', reject).on('close', (exitCode) => {
      clearTimeout(timer)
      resolve({exitCode, stdout})
    })
  })
}
