import {execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import net from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {pipeline} from 'node:stream'
import {expect} from 'chai'

const MACHINES = ['laptop', 'node', 'lan'] as const
type Machine = (typeof MACHINES)[number]

export const ADDRESS = {vpn: '100.64.0.1', pve1: '192.0.2.11', pve2: '192.0.2.12', guest: '192.0.2.20'} as const

const RELAY = `const relay = (client) => stream.pipeline(client, net.connect(process.argv[1]), client, () => {})
net.createServer(relay).listen(443, () => net.createServer(relay).listen(8006, () => console.error('listening')))`

/** Three network namespaces. The laptop reaches only the node's VPN address, and only the node reaches the LAN. */
export class VpnNetwork {
  readonly folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-vpn-'))
  private readonly cleanups: (() => unknown)[] = []

  at(name: string): string {
    return path.join(this.folder, name)
  }

  /** The arguments of `ip` that run a program on a machine. */
  on(machine: Machine, ...command: string[]): string[] {
    return ['netns', 'exec', namespaceOf(machine), ...command]
  }

  ip(machine: Machine, line: string): void {
    execFileSync('ip', ['-n', namespaceOf(machine), ...line.split(' ')])
  }

  /** Creates the network, and offers the API at the node's ports 443 and 8006. */
  async start(api: URL): Promise<void> {
    for (const machine of MACHINES) {
      execFileSync('ip', ['netns', 'add', namespaceOf(machine)])
      this.cleanups.push(() => execFileSync('ip', ['netns', 'delete', namespaceOf(machine)]))
      this.ip(machine, 'link set lo up')
    }

    this.link('laptop', ADDRESS.vpn, ['100.64.0.2'])
    this.link('lan', ADDRESS.pve1, [ADDRESS.pve2, ADDRESS.guest])
    // A Unix socket leads from the namespace to the simulator.
    const relay = net.createServer((client) =>
      pipeline(client, net.connect(Number(api.port), api.hostname), client, () => {}),
    )
    await once(relay.listen(this.at('api')), 'listening')
    this.cleanups.push(() => relay.close())
    await this.serve('node', process.execPath, '-e', RELAY, this.at('api'))
  }

  /** Replaces a key pair, and returns the public key. */
  generateKey(name: string): string {
    fs.rmSync(this.at(name), {force: true})
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', this.at(name)])
    return fs.readFileSync(this.at(`${name}.pub`), 'utf8')
  }

  /** Starts sshd with `name` as its host name and the name of its key. Returns a function that stops it. */
  sshd(machine: Machine, name: string, address: string, userKey: string): Promise<() => Promise<unknown>> {
    fs.mkdirSync('/run/sshd', {recursive: true})
    const options = [
      `ListenAddress=${address}`,
      `AuthorizedKeysFile=${this.at(`${userKey}.pub`)}`,
      `SetEnv=PATH=${this.folder}:/usr/bin:/bin HOME=${this.folder}`,
      'StrictModes=no',
      'PidFile=none',
    ]
    const sshd = ['/usr/sbin/sshd', '-De', '-f/dev/null', '-h', this.at(name), ...options.map((text) => `-o${text}`)]
    return this.serve(machine, 'unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', name, ...sshd)
  }

  async stop(): Promise<void> {
    for (const cleanup of this.cleanups.toReversed()) await cleanup()

    fs.rmSync(this.folder, {recursive: true, maxRetries: 10})
  }

  private link(machine: Machine, nodeAddress: string, addresses: readonly string[]): void {
    this.ip('node', `link add name ${machine} up type veth peer name eth0 netns ${namespaceOf(machine)}`)
    this.ip('node', `addr add ${nodeAddress}/24 dev ${machine}`)
    for (const address of addresses) this.ip(machine, `addr add ${address}/24 dev eth0`)

    this.ip(machine, 'link set eth0 up')
  }

  private async serve(machine: Machine, ...command: string[]): Promise<() => Promise<unknown>> {
    const server = spawn('ip', this.on(machine, ...command))
    const exited = once(server, 'exit')
    const stop = () => {
      server.kill()
      return exited
    }

    this.cleanups.push(stop)
    expect(String(await once(server.stderr, 'data'))).to.include('listening')
    return stop
  }
}

function namespaceOf(machine: Machine): string {
  return `homelab-${machine}-${process.pid}`
}
