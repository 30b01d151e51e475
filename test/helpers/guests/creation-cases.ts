import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {splitCommand} from '../../../src/domain/text/split-command.js'
import type {RunOptions, RunOutcome} from '../cli/run-command.js'
import {startCluster, type TestCluster} from '../proxmox/cluster.js'
import {keepState} from '../proxmox/needed-privileges.js'

export const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGJ4Yq1Zb0m0o1y4m1r1cQ9t8o7sXv1i6b8Qk2s6v9aN me@laptop'

/** Files that describe guests. `IMAGE` stands for the URL of a disk image. */
const FILES = {
  'clone.yaml': `{name: web, template: ubuntu-22.04, cores: 4, memory: 4GiB, diskSize: 40GiB, tags: [ci, web], pool: lab,
    description: Front end, disks: ['nas:5GiB,ssd', 6GiB], nets: ['vmbr0,vlan=20'], boot: [scsi1, scsi0], tpm: true, agent: true,
    onBoot: false, protection: true, startup: order=2, options: {hotplug: disk}, start: true,
    cloudInit: {user: ops, ip: 192.0.2.5/24, gateway: 192.0.2.1, sshKeys: ['${KEY}']}}`,
  'image.yaml': `{name: web, image: 'IMAGE', node: pve3, storage: local-lvm, diskSize: 20GiB, firmware: uefi, secureBoot: false,
    cloudInit: {user: ops}, start: true}`,
  'container.yaml': `{name: web, template: playground, cores: 2, swap: 0, diskSize: 30GiB, mounts: ['local-lvm:2GiB,mp=/data'], tags: ci,
    nets: ['bridge=vmbr0,ip=dhcp'], nesting: true, protection: true, dns: 192.0.2.1, start: true}`,
  'several.yaml': `[{name: web, template: ubuntu-22.04, vmid: 500, cores: 3}, {name: nas, empty: true, storage: nas, vmid: 501, start: true}]`,
  'cores.yaml': '{name: web, template: ubuntu-22.04, cores: 4}',
}

/** One command for each way to create a guest. */
export const CREATIONS = [
  'vm create -f clone.yaml --wait-for ip4',
  'vm create -f image.yaml',
  'vm create -f several.yaml --parallel 1',
  'vm create web ubuntu-22.04 --storage nas --bridge vmbr0 --memory 1GiB --count 2 --vmid 500 --node pve1 --parallel 1',
  'vm create web debian-12 --linked --start',
  'vm create web --iso local:iso/debian-12.7.0-amd64-netinst.iso --storage nas --disk 8GiB --os-type win11 --start',
  'vm clone ubuntu-22.04 web --pool lab --description Copy',
  'lxc create -f container.yaml',
  'lxc create web debian-12 --rootfs nas:4GiB --ip 192.0.2.7/24 --no-nesting --start --wait-for running',
  'lxc clone playground web',
]

/** A cluster with a container template, a web server with a disk image, and a folder with the files for `CREATIONS`. */
export interface CreationLab {
  readonly cluster: TestCluster
  /** Runs a command in the folder, with `--json`. */
  run(line: string, options?: RunOptions): Promise<RunOutcome>
  /** Returns to the initial state of the cluster. */
  reset(): void
  stop(): Promise<void>
}

export async function startCreationLab(pveVersion: '8.4' | '9.2' | '9.3'): Promise<CreationLab> {
  const cluster = await startCluster({pveVersion})
  const web = http.createServer((_request, response) =>
    response.setHeader('content-length', 5000).end('x'.repeat(5000)),
  )
  await new Promise<void>((resolve) => web.listen(0, '127.0.0.1', resolve))
  const image = `http://127.0.0.1:${(web.address() as AddressInfo).port}/debian-12.qcow2`
  const cwd = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-guests-'))
  for (const [name, text] of Object.entries(FILES)) fs.writeFileSync(path.join(cwd, name), text.replace('IMAGE', image))

  await cluster.run(['proxmox', 'lxc', 'template', 'playground', '--yes'])
  return {
    cluster,
    run: async (line, options) => cluster.run([...splitCommand(line)!, '--json'], {cwd, ...options}),
    reset: keepState(cluster),
    async stop() {
      await cluster.stop()
      await new Promise((resolve) => web.close(resolve))
      fs.rmSync(cwd, {recursive: true, maxRetries: 10})
    },
  }
}
