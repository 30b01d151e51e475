import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {LibvirtTestHost} from '../helpers/programs/libvirt-host.js'

const bin = fileURLToPath(new URL('../../bin/run.js', import.meta.url))
const MIB = 2 ** 20
const DISK_BYTES = 20 * 1024 * MIB
/** More than the temporary folder holds, so that a staged copy would fail. */
const DATA_MIB = 1100
const WITH_SMALL_TEMPORARY = 'mount -t tmpfs -o size=1g none "$TMPDIR" && mount --bind "$TMPDIR" /var/tmp && exec "$@"'

describeAsRoot('a libvirt VM with a sparse 20 GiB disk', () => {
  let host: LibvirtTestHost
  before(async () => (host = await LibvirtTestHost.start()))
  after(() => host.stop())

  function homelab(...argv: readonly string[]): void {
    const node = [process.execPath, '--require', host.at('peak.cjs'), bin, 'autopilot', ...argv]
    execFileSync('unshare', ['--mount', 'sh', '-c', WITH_SMALL_TEMPORARY, 'sh', ...node], {
      cwd: host.folder,
      env: {...host.env, HOME: host.at('home'), TMPDIR: host.at('tmp')},
    })
    const status = fs.readFileSync(host.at('peak'), 'utf8')
    const peakMib = Math.round(Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) / 1024)
    process.stderr.write(`${argv.join(' ')}: peak RSS ${peakMib} MiB\n`)
    expect(peakMib).to.be.below(300)
  }

  it('a libvirt VM is backed up and restored with 1 GiB of temporary space and less than 300 MiB of memory', () => {
    const name = host.prefix
    const disk = host.at('images/disk.img')
    host.createDisk(disk, 'login', DISK_BYTES)
    const file = fs.openSync(disk, 'r+')
    for (let index = 1; index <= DATA_MIB; index++) fs.writeSync(file, randomBytes(MIB), 0, MIB, index * 18 * MIB)

    fs.closeSync(file)
    host.define(name, {disk})
    host.virsh('start', name)

    for (const folder of ['home/.config/homelab', 'tmp']) fs.mkdirSync(host.at(folder), {recursive: true})

    // Linux keeps `maxRSS` across fork and exec, so it would report the memory of the test runner if that is larger.
    const record = `require('fs').writeFileSync('${host.at('peak')}', require('fs').readFileSync('/proc/self/status'))`
    fs.writeFileSync(host.at('peak.cjs'), `process.on('exit', () => ${record})`)
    const backup = {root: host.at('backups'), backend: 'files', export_cluster: false}
    fs.writeFileSync(
      host.at('home/.config/homelab/homelab-autopilot.yaml'),
      JSON.stringify({backup, services: [{name, type: 'libvirt'}]}),
    )

    function expectRestored(image: string, original: string): void {
      host.run('qemu-img', 'compare', '--force-share', '-f', 'raw', '-F', 'raw', image, original)
      const {blocks, size} = fs.statSync(image)
      expect(size).to.equal(DISK_BYTES)
      expect(blocks * 512).to.be.below((DATA_MIB + 16) * MIB)
    }

    homelab('backup', 'run', name)
    homelab('backup', 'restore', name, '--yes')
    const clone = host.diskOf(`${name}-restored`)
    expect(path.dirname(clone)).to.equal(host.at(`images/${name}-restored`))
    expectRestored(clone, disk)
    host.virsh('destroy', name)
    fs.rmSync(disk)
    homelab('backup', 'restore', name, '--in-place', '--yes')
    expectRestored(disk, clone)
  })
})
