import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import type {RunningCommand} from '../../helpers/cli/run-command.js'
import {ALLOW_SSH, HA_MANAGER} from '../../helpers/network/fake-ssh.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

/** What the nodes have in their PATH; each has a folder of its own. */
const PROGRAMS = {
  // A node that is off has no `boot_id`.
  ssh: `for word do case "$word" in root@*) host=\${word#root@} ;; esac; done
NODE=$FOLDER/$host; export NODE
test -e "$NODE/boot_id" || { echo 'No route to host' >&2; exit 255; }
exec sh -c "$(printf '%s\\n' "$word" | sed "s,/proc/sys/kernel/random,$NODE,g; s,/run/,$NODE/run/,g; s,ls /boot,ls $NODE,g")"
`,
  uname: 'test "$1" = -n && cat "$NODE/name"\n',
  dpkg: 'test ! -e "$NODE/half"\n',
  'dpkg-query': `test ! -e "$NODE/half" -o -e "$NODE/installed" || echo 'iF  pve-manager 8.4.1'\n`,
  'apt-config': '',
  'ha-manager': `test ! -e "$NODE/no-ha" || exit 1\n${HA_MANAGER}`,
  // Control files: `refused` has repository errors, `broken` an installation error, and `repaired` marks a fixed
  // package.
  'apt-get': `case "$*" in
  *" update")
    test ! -e "$NODE/refused" || { cat "$NODE/refused"; exit 100; }
    test ! -e "$NODE/repaired" || rm -f "$NODE/broken"
    ;;
  *" -s "*) test -e "$NODE/installed" || echo 'Inst pve-manager [8.4.0] (8.4.1 Proxmox:8/stable [amd64])' ;;
  *)
    test ! -e "$NODE/broken" || { touch "$NODE/half"; cat "$NODE/broken"; exit 100; }
    rm -f "$NODE/half"
    echo x >>"$NODE/installed"
    touch "$NODE/run/reboot-required"
    ;;
esac
`,
  systemctl: 'echo x >>"$NODE/restarts"\n',
}

/** A simulated cluster whose nodes can be upgraded over SSH, and commands for which waiting takes no time. */
export class NodeLab {
  now = Date.now()
  /** Nodes that stay off once they restart. */
  readonly broken = new Set<string>()
  /** True to let the simulator's time pass with that of the commands. */
  sharesClock = false
  readonly #config = new ConfigFolder()
  readonly #folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-nodes-'))
  readonly #restarts = new Map<string, number>()
  #isStopped = false

  private constructor(readonly cluster: TestCluster) {
    fs.mkdirSync(path.join(this.#folder, 'bin'))
    // ssh does not inherit these variables.
    const variables = `export FOLDER=${this.#folder} HA_REQUESTS=${cluster.env['HA_REQUESTS']}`
    for (const [name, text] of Object.entries(PROGRAMS)) {
      fs.writeFileSync(path.join(this.#folder, 'bin', name), `#!/bin/sh\n${variables}\n${text}`, {mode: 0o755})
    }

    for (const {ip, node} of this.#nodes) {
      fs.mkdirSync(path.join(this.#folder, ip, 'run'), {recursive: true})
      fs.writeFileSync(path.join(this.#folder, ip, 'name'), `${node}\n`)
      this.#giveBootId(node)
    }

    this.#config.write('homelab-autopilot.yaml', '{}')
  }

  static async start(options: Parameters<typeof startCluster>[0] = {}): Promise<NodeLab> {
    return new NodeLab(await startCluster(options))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.cluster.stop()
    this.#config.remove()
    fs.rmSync(this.#folder, {recursive: true, force: true, maxRetries: 10})
  }

  start(...argv: string[]): RunningCommand {
    return this.cluster.run(['autopilot', ...argv, ...(argv.includes('-o') ? [] : ['--json'])], {
      configDir: this.#config.path,
      env: {
        ...ALLOW_SSH,
        PATH: `${path.join(this.#folder, 'bin')}${path.delimiter}${process.env['PATH'] ?? ''}`,
      },
      runtime: {
        now: () => this.now,
        sleep: async (milliseconds) => {
          this.now += Math.ceil(milliseconds)
          this.#pass()
          if (this.sharesClock) await this.cluster.simulator.advance(milliseconds / 1000)

          await this.#haRound()
        },
      },
    })
  }

  async run(...argv: string[]) {
    const {exitCode, stdout} = await this.start(...argv)
    return {exitCode, result: JSON.parse(stdout)}
  }

  removeConfigFile(): void {
    fs.rmSync(path.join(this.#config.path, 'homelab-autopilot.yaml'))
  }

  /** Writes a control file for the fake programs of a node. */
  put(node: string, name: 'broken' | 'installed' | 'no-ha' | 'refused' | 'repaired', text = ''): void {
    fs.writeFileSync(this.#file(node, name), text)
  }

  /** SSH does not reach the node any more. */
  turnOff(node: string): void {
    this.broken.add(node)
    fs.rmSync(this.#file(node, 'boot_id'))
  }

  boot(node: string): void {
    this.broken.delete(node)
    this.#giveBootId(node)
    this.cluster.simulator.world.bootNode(node)
  }

  /** How often each node was upgraded and restarted. */
  counts(): Record<string, readonly [number, number]> {
    const count = (file: string): number => (fs.existsSync(file) ? fs.readFileSync(file, 'utf8').length / 2 : 0)
    return Object.fromEntries(
      this.#nodes.map(({node}) => [node, [count(this.#file(node, 'installed')), count(this.#file(node, 'restarts'))]]),
    )
  }

  /** By VMID: `pve1 running`. */
  guests(): Record<string, string> {
    const all = [...this.cluster.simulator.world.store.of('guests').values()]
    return Object.fromEntries(all.map(({node, run, vmid}) => [vmid, `${node} ${run === undefined ? 'off' : 'on'}`]))
  }

  /** A node goes off some time after its restart was requested, and comes back later. */
  #pass(): void {
    for (const {node} of this.#nodes) {
      const [, restarts] = this.counts()[node]!
      if (!fs.existsSync(this.#file(node, 'boot_id'))) {
        if (!this.broken.has(node)) this.boot(node)
      } else if (restarts > (this.#restarts.get(node) ?? 0)) {
        this.#restarts.set(node, restarts)
        this.cluster.simulator.world.killNode(node)
        fs.rmSync(this.#file(node, 'boot_id'))
        fs.rmSync(this.#file(node, 'run'), {recursive: true, maxRetries: 10})
        fs.mkdirSync(this.#file(node, 'run'))
      }
    }
  }

  /** The HA manager runs in real time, so every wait lasts at least one of its rounds. */
  async #haRound(): Promise<void> {
    const {store} = this.cluster.simulator.world
    const manager = () => store.of('haManager').get('manager')
    const before = manager()
    do await new Promise((resolve) => void setTimeout(resolve))
    while (!this.#isStopped && store.of('haResources').size > 0 && manager() === before)
  }

  #giveBootId(node: string): void {
    fs.writeFileSync(this.#file(node, 'boot_id'), `${node}-${this.#restarts.get(node) ?? 0}\n`)
  }

  get #nodes(): {node: string; ip: string}[] {
    return [...this.cluster.simulator.world.store.of('nodes').values()]
  }

  #file(node: string, name: string): string {
    return path.join(this.#folder, this.#nodes.find((member) => member.node === node)!.ip, name)
  }
}
