import {execFileSync, spawn} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import {once} from 'node:events'
import fs from 'node:fs'
import {expect} from 'chai'
import {PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {SECTOR} from '../system/esxi/disks.js'
import {allocatedBytes, EsxiLab, expectSameDisk} from '../system/esxi/lab.js'

const MIB = 2 ** 20
const GIB = 2 ** 30

/** It needs the programs of `npm run test:long`, and a current build. `SOAK_DISK_GIB` chooses another size. */
describeAsRoot('a large, sparse ESXi disk', () => {
  const lab = new EsxiLab()
  const sizeGib = Number(process.env['SOAK_DISK_GIB'] ?? 20)

  /** Runs a command in a process of its own, and returns its peak memory in MiB. */
  async function peakMemory(...argv: readonly string[]): Promise<number> {
    const env = {
      PATH: process.env.PATH,
      HOME: lab.folder.path,
      HOMELAB_CONFIG_DIR: lab.folder.path,
      TMPDIR: lab.at('tmp'),
    }
    const child = spawn(RUNTIME, [PROGRAM, 'autopilot', ...argv], {env, stdio: ['ignore', 'inherit', 'inherit']})
    let peakKib = 0
    const timer = setInterval(() => {
      const status = fs.existsSync(`/proc/${child.pid}`) ? fs.readFileSync(`/proc/${child.pid}/status`, 'utf8') : ''
      peakKib = Number(/VmHWM:\s*(\d+)/.exec(status)?.[1] ?? peakKib)
    }, 50)
    const [code] = await once(child, 'exit').finally(() => clearInterval(timer))
    expect(code).to.equal(0)
    console.log(`      ${argv.join(' ')}: peak RSS ${Math.round(peakKib / 1024)} MiB`)
    return peakKib / 1024
  }

  it('an ESXi VM is backed up and restored with 1 GiB in the temporary folder and less than 300 MiB of memory', async () => {
    lab.proxy.savesSpace = true
    const vm = await lab.host.create('web', {sizeBytes: sizeGib * GIB})
    // There is more data than would fit into the memory or the temporary folder.
    for (let part = 0; part < 20; part++) {
      vm.disk().write(Math.floor((part * sizeGib * GIB) / 20 / SECTOR) + 1, randomBytes(3 * sizeGib * MIB))
    }

    const original = vm.disk().dataFile
    fs.mkdirSync(lab.at('tmp'))
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1g', 'tmpfs', lab.at('tmp')])
    try {
      expect(await peakMemory('backup', 'run', 'web')).to.be.within(20, 300)
      expect(await peakMemory('backup', 'restore', 'web', '--yes')).to.be.within(20, 300)
      expect(await peakMemory('backup', 'restore', 'web', '--to', lab.at('files'), '--overcommit')).to.be.within(
        20,
        300,
      )
    } finally {
      execFileSync('umount', [lab.at('tmp')])
    }

    expectSameDisk(original, lab.host.vm('web-restored').disk().file)
    expectSameDisk(original, lab.at('files/scsi0-0.vmdk'))
    for (const file of [lab.archives[0]!, lab.at('files/scsi0-0-flat.vmdk')]) {
      expect(allocatedBytes(file), file).to.be.below(1.1 * allocatedBytes(original))
    }
  })
})
