import {execFileSync, spawnSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import type {FindingStatus, ServiceStatus} from '../../src/autopilot/backup/catalog/status.js'
import {CHECKPOINT, UNFINISHED} from '../../src/autopilot/destinations/restic/snapshots.js'
import {putQuickRepository, QUICK_PASSWORD} from '../helpers/backup/copy-lab.js'
import {runCommand} from '../helpers/cli/run-command.js'

const MIB = 2 ** 20

for (const backend of ['files', 'restic']) {
  describe(`a full backup disk with the backend ${backend}`, () => {
    let home: string
    const at = (name: string): string => path.join(home, name)
    const freeBytes = (): number => fs.statfsSync(at('disk')).bavail * fs.statfsSync(at('disk')).bsize

    beforeEach(() => {
      home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-full-'))
      for (const name of ['disk', 'music', 'photos']) fs.mkdirSync(at(name))

      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=48m', 'tmpfs', at('disk')])
      if (backend === 'restic') putQuickRepository(at('disk/restic'))
    })
    afterEach(() => {
      execFileSync('umount', [at('disk')])
      fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
    })

    async function backUp(service: string, sizeMib: number, keptCount: number) {
      fs.writeFileSync(at(`${service}/data`), randomBytes(sizeMib * MIB))
      return runBackup(service, keptCount, [at('music'), at('photos')])
    }

    async function autopilot(...args: string[]) {
      const {json} = await runCommand(['autopilot', ...args, '--json'], {configDir: home, env: {HOME: home}})
      return json()
    }

    async function runBackup(service: string, keptCount: number, volatile: string[] = []) {
      const services = ['music', 'photos'].map((name) => ({
        name,
        type: 'generic',
        backup_paths: [at(name)],
        volatile: volatile.filter((folder) => folder === at(name)),
      }))
      const password = backend === 'restic' && {repository_password: QUICK_PASSWORD}
      const backup = {root: at('disk'), backend, retention: {keep_last: keptCount}, ...password}
      fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify({backup, services}), {mode: 0o600})
      return (await autopilot('backup', 'run', service)).results[0]
    }

    function writePhotos(count: number, sizeBytes: number): void {
      for (let index = 0; index < count; index++) fs.writeFileSync(at(`photos/${index}.jpg`), randomBytes(sizeBytes))
    }

    async function openLosses(): Promise<FindingStatus[]> {
      const services: ServiceStatus[] = await autopilot('status')
      return services.flatMap(({findings = []}) => findings).filter(({kind}) => kind === 'files-lost')
    }

    it('overwritten files that do not fit are reported first, and hold the last backup until they are back', async () => {
      writePhotos(20, 2000)
      const {run} = await runBackup('photos', 1)
      execFileSync('cp', ['-a', at('photos'), at('originals')])
      for (const count of [13, 20]) {
        writePhotos(count, 4 * MIB)
        const {error} = await runBackup('photos', 1)
        expect(error.code).to.equal('no-capacity')
        expect(error.message).to.match(new RegExp(`^${count} of 20 files .* were overwritten.* folder is full`))
        expect(error.hint).to.contain('autopilot restore photos').and.not.to.contain('fewer')
        expect((await openLosses()).map(({heldRuns}) => heldRuns)).to.deep.equal([[run]])
      }

      execFileSync('cp', ['-aT', at('originals'), at('photos')])
      expect(await runBackup('photos', 1)).to.include({ok: true})
      expect(await openLosses()).to.deep.equal([])
    })

    it('a full disk reports no loss for added files or after an acknowledgement, unless the loss grows', async () => {
      writePhotos(20, 2000)
      await runBackup('photos', 1)
      fs.writeFileSync(at('photos/video.mp4'), randomBytes(50 * MIB))
      expect((await runBackup('photos', 1)).error.message).to.match(/^the backup folder is full/)

      writePhotos(13, 3000)
      await runBackup('photos', 1)
      await autopilot('ack', (await openLosses())[0]!.id)
      expect((await runBackup('photos', 1)).error.message).to.match(/^the backup folder is full/)

      writePhotos(20, 3000)
      expect((await runBackup('photos', 1)).error.message).to.match(/^20 of 20 files/)
    })

    if (backend === 'restic') {
      it('the unfinished batches of a service are pruned, even without a free byte', async () => {
        await backUp('photos', 1, 2)
        fs.writeFileSync(at('batch'), randomBytes(20 * MIB))
        const tags = [UNFINISHED, CHECKPOINT, 'service=photos'].join(',')
        execFileSync('restic', ['backup', '--no-cache', '--tag', tags, at('batch')], {
          env: {...process.env, RESTIC_REPOSITORY: at('disk/restic'), RESTIC_PASSWORD: QUICK_PASSWORD},
        })
        spawnSync('dd', ['if=/dev/zero', `of=${at('disk/filler')}`, 'bs=4k'])

        expect((await backUp('photos', 30, 2)).error).to.include({code: 'no-capacity'})
        expect(freeBytes()).to.be.above(19 * MIB)
      })
    }

    it("a full disk is freed by deleting another service's expired backups, even without a free byte", async () => {
      for (const sizeMib of [8, 4]) expect(await backUp('music', sizeMib, 2)).to.include({ok: true})

      spawnSync('dd', ['if=/dev/zero', `of=${at('disk/filler')}`, 'bs=4k'])
      expect(freeBytes()).to.equal(0)
      const result = await backUp('photos', 6, 1)
      expect(result, JSON.stringify(result)).to.include({ok: true})
    })

    it('a service that fits is backed up in the same run as one that fills the disk', async () => {
      await backUp('photos', 1, 2)
      fs.writeFileSync(at('photos/data'), randomBytes(14 * MIB))
      fs.writeFileSync(at('music/data'), randomBytes(80 * MIB))
      const {results} = await autopilot('backup', 'run')
      expect(results.map(({ok}: {ok: boolean}) => ok)).to.deep.equal([false, true])
      expect(freeBytes()).to.be.above(30 * MIB)
    })

    it('a backup that cannot fit fails with the sizes, and leaves the space to other services', async () => {
      expect(await backUp('photos', 1, 2)).to.include({ok: true})
      const {error} = await backUp('photos', 80, 2)
      expect(error).to.include({code: 'no-capacity'})
      expect(error.message).to.match(
        /^the backup folder is full .* has 4\d.* MiB free; the destination keeps 1 backup of photos; the last backup needed 1 MiB/,
      )
      expect(error.hint).to.contain('homelab autopilot backup run photos')
      expect(freeBytes()).to.be.above(46 * MIB)
    })
  })
}
