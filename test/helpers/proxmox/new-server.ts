import {empty} from '../../../src/simulator/fixtures/demo.js'
import type {SimulatorOptions} from '../../../src/simulator/start-simulator.js'
import {startCluster, type TestCluster} from './cluster.js'

/** A simulated server, by default a fresh installation. */
export class NewServer {
  /** How far the clock of commands is ahead. */
  skippedMs = 0

  private constructor(readonly cluster: TestCluster) {}

  static async start(options: SimulatorOptions = {}): Promise<NewServer> {
    return new NewServer(await startCluster({fixture: 'empty', pveVersion: '9.3', ...options}))
  }

  run(line: string, stdin = '') {
    const runtime = {now: () => Date.now() + this.skippedMs}
    const [topic = '', verb = '', ...rest] = line.split(' ')
    const argv = rest.includes('--') ? [topic, verb, '--json', ...rest] : [topic, verb, ...rest, '--json']
    return this.cluster.run(['proxmox', ...argv], {stdin, runtime, env: {HOMELAB_POLL_INTERVAL: '10ms'}})
  }

  guests() {
    return [...this.cluster.simulator.world.store.of('guests').values()]
  }

  config(name: string) {
    return this.guests().find(({config}) => config['name'] === name)!.config
  }

  /** The volume IDs of ISO images and downloaded cloud images. */
  files(): string[] {
    const volumes = [...this.cluster.simulator.world.store.of('volumes').values()]
    return volumes.filter(({content}) => content === 'iso' || content === 'import').map(({volid}) => volid)
  }

  writes() {
    return this.cluster.requests.filter(({method}) => method !== 'GET')
  }
}

/** A fresh installation whose token has these roles, by path. */
export function withRoles(roles: Readonly<Record<string, string>>): SimulatorOptions {
  const acl = Object.entries(roles).map(([path, roleid]) => ({
    path,
    roleid,
    type: 'user' as const,
    ugid: 'automation@pve',
  }))
  return {fixture: {...empty, acl}}
}
