/** Scenarios with a simulated cluster. Each takes a function that scales a count, and returns its figures by name. */

import {spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {setTimeout} from 'node:timers/promises'
import {APP, Lab} from './lab.mjs'
import {certificate, recordingProxy, serve, serveHttp} from './servers.mjs'

const GIB = 2 ** 30
const NODES = 3
const TOKEN = {tokenid: 'automation@pve!homelab', secret: 'aaaaaaaa-0000-4000-8000-000000000001', privsep: 0}
/** The daemon checks each service once per minute. Its first rounds also record new services. */
const WARM_UP_MINUTES = 2
const MEASURED_MINUTES = 7

/** Two of three guests are VMs. */
function guestOf(index) {
  const vmid = 100 + index
  const mac = `BC:24:11:00:${vmid.toString(16).padStart(4, '0').toUpperCase().replace(/../, '$&:')}`
  const ip = `10.9.${index >> 7}.${(index & 127) + 2}/16`
  const disk = `local-lvm:vm-${vmid}-disk-0,size=1G`
  const guest = {vmid, node: `pve${(index % NODES) + 1}`, running: true, uptimeSeconds: 86_400}
  if (index % 3 === 2) {
    const net0 = `name=eth0,bridge=vmbr0,hwaddr=${mac},ip=${ip},type=veth`
    return {...guest, type: 'lxc', config: {hostname: `g${vmid}`, memory: 256, net0, onboot: 1, rootfs: disk}}
  }

  const config = {
    agent: '1',
    memory: '512',
    name: `g${vmid}`,
    net0: `virtio=${mac},bridge=vmbr0`,
    onboot: 1,
    scsi0: disk,
  }
  return {...guest, type: 'qemu', agent: true, config}
}

function fixtureOf(guests) {
  const nodeOf = (id) => ({node: `pve${id}`, nodeid: id, ip: `127.0.0.${id}`, cores: 64, memoryBytes: 1024 * GIB})
  return {
    cluster: {name: 'bench'},
    guests,
    nodes: Array.from({length: NODES}, (_, index) => nodeOf(index + 1)),
    users: [{userid: 'root@pam'}, {userid: 'automation@pve'}],
    tokens: [TOKEN],
    acl: [{path: '/', type: 'user', ugid: 'automation@pve', roleid: 'Administrator'}],
    storages: [
      {storage: 'local', type: 'dir', path: '/var/lib/vz', content: ['iso', 'backup'], totalBytes: 94 * GIB},
      {storage: 'local-lvm', type: 'lvmthin', content: ['images', 'rootdir'], totalBytes: 8000 * GIB},
      {storage: 'nas', type: 'nfs', path: '/mnt/pve/nas', content: ['backup'], shared: 1, totalBytes: 400_000 * GIB},
    ],
  }
}

/** Starts a simulator behind a proxy, and returns its guests and the list to which the proxy adds each request. */
export async function startCluster(lab, guestCount) {
  const guests = Array.from({length: guestCount}, (_, index) => guestOf(index))
  fs.writeFileSync(lab.path('fixture.json'), JSON.stringify(fixtureOf(guests)))
  const flags = ['--fixture', 'fixture.json', '--speed', 'instant', '--no-context', '--json']
  const {stdout} = await lab.homelab(['simulator', 'start', '--name', 'bench', ...flags])
  lab.onClose(() => lab.homelab(['simulator', 'stop', '--name', 'bench']))

  const requests = []
  const own = await certificate()
  const {server, url} = await serve(own, recordingProxy(JSON.parse(stdout).url, requests))
  lab.onClose(() => server.close())
  Object.assign(lab.env, {
    HOMELAB_ENDPOINTS: url,
    HOMELAB_FINGERPRINT: own.fingerprint,
    HOMELAB_TOKEN_ID: TOKEN.tokenid,
    HOMELAB_TOKEN_SECRET: TOKEN.secret,
  })
  return {guests, requests}
}

export function apiRequests(scaled) {
  return Lab.use(async (lab) => {
    const {requests} = await startCluster(lab, scaled(200))
    lab.configure({backup: {schedule: '03:30', storage: 'nas'}, guests: 'all', services: []})
    const count = async (args, options) => {
      requests.length = 0
      await lab.homelab(['autopilot', ...args], options)
      if (requests.length === 0) throw new Error(`autopilot ${args.join(' ')} did not reach the cluster`)
      return requests.length
    }

    // The first contact fills caches. `status` fails because there are no backups yet.
    await count(['status'], {mayFail: true})
    return {status: await count(['status'], {mayFail: true}), dryRun: await count(['backup', 'run', '--dry-run'])}
  })
}

/** Measures the idle daemon. Each service is a guest with a backup and one HTTP check. */
export function daemonWrites(scaled) {
  return Lab.use(async (lab) => {
    const {guests} = await startCluster(lab, scaled(200))
    let checks = 0
    const {server, url} = await serveHttp((_, response) => response.end(String(++checks)))
    lab.onClose(() => server.close())
    const services = guests.map(({type, vmid}) => ({
      name: `g${vmid}`,
      type: type === 'qemu' ? 'vm' : type,
      vmid,
      health_checks: [{type: 'http', url: `${url}/${vmid}`}],
    }))
    const inTwelveHours = new Date(Date.now() + 12 * 3_600_000).toISOString().slice(11, 16)
    lab.configure({backup: {schedule: inTwelveHours, storage: 'nas'}, services})
    await lab.homelab(['autopilot', 'backup', 'run'])

    const args = [APP, 'autopilot', 'serve', '--listen', '127.0.0.1:0']
    const daemon = spawn(process.execPath, args, {cwd: lab.folder, env: lab.env, stdio: 'ignore'})
    const exited = once(daemon, 'exit')
    lab.onClose(() => daemon.kill() && exited)
    const writtenBytes = () => Number(/^write_bytes: (\d+)/m.exec(fs.readFileSync(`/proc/${daemon.pid}/io`, 'utf8'))[1])

    await setTimeout(scaled(WARM_UP_MINUTES) * 60_000)
    const before = writtenBytes()
    if (before === 0 || checks === 0) throw new Error(`the daemon is not working, or ${lab.folder} is not on a disk`)

    const minutes = scaled(MEASURED_MINUTES)
    await setTimeout(minutes * 60_000)
    return {megabytesPerHour: ((writtenBytes() - before) / 1e6) * (60 / minutes)}
  })
}
