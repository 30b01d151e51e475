import type {SimulatorOptions} from '../../../src/simulator/start-simulator.js'
import {ConfigFolder} from '../cli/config-folder.js'
import {fakeSsh} from '../network/fake-ssh.js'
import {startCluster} from '../proxmox/cluster.js'

/** Starts a simulated cluster for `backup test`, with a token, without SSH, and with a state folder that lasts. */
export async function backupTestLab(options: SimulatorOptions = {}) {
  const cluster = await startCluster({pveVersion: '9.3', ...options})
  const folder = new ConfigFolder()
  const ssh = fakeSsh()
  ssh.fail('Permission denied (publickey).')
  const {store} = cluster.simulator.world
  const run = (line: string, env: Record<string, string> = {}) =>
    cluster.run(['proxmox', ...line.split(' ')], {configDir: folder.path, env: {...ssh.env, ...env}})
  return {
    cluster,
    folder,
    run,
    /** Runs commands that must succeed. */
    async given(...lines: string[]): Promise<void> {
      for (const line of lines) {
        const {exitCode, stderr, stdout} = await run(line)
        if (exitCode !== 0) throw new Error(`${line}\n${stdout}${stderr}`)
      }
    },
    /** All guests, disks and backups. */
    state: () =>
      structuredClone({guests: [...store.of('guests').values()], volumes: [...store.of('volumes').values()]}),
    async stop(): Promise<void> {
      await cluster.stop()
      folder.remove()
      ssh.remove()
    },
  }
}

export type BackupTestLab = Awaited<ReturnType<typeof backupTestLab>>
