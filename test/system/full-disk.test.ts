import {execFileSync, spawnSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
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
      const services = ['music', 'photos'].map((name) => ({
        name,
        type: 'generic',
        backup_paths: [at(name)],
        volatile: [at(name)],
      }))
      const password = backend === 'restic' && {repository_password: QUICK_PASSWORD}
      const backup = {root: at('disk'), backend, retention: {keep_last: keptCount}, ...password}
      fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify({backup, services}), {mode: 0o600})
      const {json} = await runCommand(['autopilot', 'backup', 'run', service, '--json'], {
        configDir: home,
        env: {HOME: home},
      })
      return json().results[0]
    }

    it("a full disk is freed by deleting another service's expired backups, even without a free byte", async () => {
      for (const sizeMib of [8, 4]) expect(await backUp('music', sizeMib, 2)).to.include({ok: true})

      spawnSync('dd', ['if=/dev/zero', `of=${at('disk/filler')}`, 'bs=4k'])
      expect(freeBytes()).to.equal(0)
      const result = await backUp('photos', 6, 1)
      expect(result, JSON.stringify(result)).to.include({ok: true})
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
