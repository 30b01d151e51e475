/** The cost of copying guests to restic with `autopilot backup copy`. The cluster is simulated, and SSH is a stand-in. */

import {execFile, spawn} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import {once} from 'node:events'
import fs from 'node:fs'
import {pipeline} from 'node:stream/promises'
import {setTimeout} from 'node:timers/promises'
import {promisify} from 'node:util'
import {startCluster} from './cluster.mjs'
import {Lab, resticPath, secondsOfTimes, standaloneBinary} from './lab.mjs'
import {vmArchive} from './vma.mjs'

const MIB = 2 ** 20
const FILE_BYTES = 30_000
/** In a VM of 4 GiB, about 200 MiB then come before their turn, most of them by more than 1 GiB. */
const EARLY_SHARE = 0.1
const SAMPLE_MS = 50
/** The unit of the CPU times in /proc. */
const TICKS_PER_SECOND = 100
const COPY = ['autopilot', 'backup', 'copy']

/** Runs the remote command on this machine. The node `pveN` has the address 127.0.0.N. */
const SSH = `#!/bin/sh
for word; do
  case $word in -G) exit ;; root@127.0.0.*) export NODE_NAME="pve\${word##*.}" ;; esac
done
exec sh -c "$word"
`

const run = promisify(execFile)

export async function guestCopies(scaled) {
  const bytes = scaled(256) * MIB
  const vm = await secondNight('qemu', () => vmArchive(bytes))
  const container = await secondNight('lxc', (lab) => containerArchive(lab, bytes))
  const {peakMiB, cpuRatio} = await largeVm(scaled(4096) * MIB)
  return {secondNight: {VM: vm, container}, peakMiB, cpuRatio}
}

/** Returns what the second copy of an unchanged guest adds to the repository, in percent of the first. */
function secondNight(type, pack) {
  return Lab.use(async (lab) => {
    const guest = await prepareGuest(lab, type)
    const night = async () => {
      await backUp(lab, guest, pack(lab))
      await lab.homelab(COPY)
      return Number.parseInt((await lab.run(['du', '-sb', 'backups/data'])).stdout, 10)
    }

    const first = await night()
    // The name of a backup has whole seconds.
    await setTimeout(1000)
    const both = await night()
    if (fs.readdirSync(lab.path('backups/snapshots')).length < 2) throw new Error('the second night was not copied')
    return (100 * (both - first)) / first
  })
}

/** Returns the peak memory of the standalone binary, and its CPU time relative to that of `restic backup`. */
function largeVm(diskBytes) {
  return Lab.use(async (lab) => {
    const binary = await standaloneBinary()
    await backUp(lab, await prepareGuest(lab, 'qemu'), vmArchive(diskBytes, EARLY_SHARE))
    const times = lab.path('restic-times')
    const recordTimes = `case " $* " in *' backup '*) times >>'${times}' ;; esac`
    fs.writeFileSync(lab.path('bin/restic'), `#!/bin/sh\n'${resticPath()}' "$@"\ncode=$?\n${recordTimes}\nexit $code\n`)

    const running = run(binary, COPY, {cwd: lab.folder, env: lab.env})
    let costs
    const timer = setInterval(() => (costs = ownCosts(running.child.pid) ?? costs), SAMPLE_MS)
    await running.finally(() => clearInterval(timer))
    return {peakMiB: costs.peakMiB, cpuRatio: costs.cpuSeconds / secondsOfTimes(fs.readFileSync(times, 'utf8'))}
  })
}

/** Returns the peak memory and the CPU time of a process so far, without its children. Undefined if it has ended. */
function ownCosts(pid) {
  const read = (name) => fs.readFileSync(`/proc/${pid}/${name}`, 'utf8')
  try {
    const [, peakKiB] = /^VmHWM:\s+(\d+)/m.exec(read('status'))
    const [userTicks, systemTicks] = read('stat').split(') ').at(-1).split(' ').slice(11).map(Number)
    return {peakMiB: peakKiB / 1024, cpuSeconds: (userTicks + systemTicks) / TICKS_PER_SECOND}
  } catch {
    return undefined
  }
}

/** Starts a cluster, and returns a guest whose backups are copied to restic. Each is read from the file `archive`. */
async function prepareGuest(lab, type) {
  const {guests} = await startCluster(lab, 3)
  const guest = guests.find((candidate) => candidate.type === type)
  const programs = {
    ssh: SSH,
    hostname: '#!/bin/sh\necho "$NODE_NAME"\n',
    pvesm: `#!/bin/sh\nfile='${lab.folder}'/\${2##*/}\nln -f '${lab.path('archive')}' "$file" && echo "$file"\n`,
  }
  for (const [name, script] of Object.entries(programs)) {
    fs.writeFileSync(lab.path(`bin/${name}`), script, {mode: 0o755})
  }

  lab.env.HOMELAB_SIMULATOR_SSH = '1'
  fs.writeFileSync(lab.path('password'), 'a-long-enough-password', {mode: 0o600})
  const copy = {name: 'offsite', repository: lab.path('backups'), repository_password_file: lab.path('password')}
  lab.configure({
    backup: {storage: 'nas', restore_testing: {enabled: false}, copies: [copy]},
    services: [{name: `g${guest.vmid}`, type: type === 'qemu' ? 'vm' : type, vmid: guest.vmid}],
  })
  return guest
}

/** Makes a backup outside the autopilot, as a job of Proxmox does, with `chunks` as its archive. */
async function backUp(lab, guest, chunks) {
  const zstd = spawn('zstd', ['-1', '-qfo', lab.path('archive')], {stdio: ['pipe', 'ignore', 'inherit']})
  const [[code]] = await Promise.all([once(zstd, 'close'), pipeline(chunks, zstd.stdin)])
  if (code !== 0) throw new Error(`zstd exited with ${code}`)

  await lab.homelab(['backup', 'run', String(guest.vmid), '--storage', 'nas'])
}

/** Returns a tar stream with vzdump's main options. The files stay the same, but each call finds new access times. */
function containerArchive(lab, bytes) {
  const root = lab.path('rootfs')
  if (!fs.existsSync(root)) {
    fs.mkdirSync(root)
    for (let file = 0; file * FILE_BYTES < bytes; file++) fs.writeFileSync(`${root}/${file}`, randomBytes(FILE_BYTES))
  }

  const script = 'find . -exec touch -a {} + && tar cpf - --sparse --numeric-owner --acls --xattrs ./'
  return spawn('sh', ['-c', script], {cwd: root, stdio: ['ignore', 'pipe', 'inherit']}).stdout
}
