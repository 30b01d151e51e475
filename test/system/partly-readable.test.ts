import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import type {Autopilot} from '../../src/autopilot/core/autopilot.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {expectErr, expectOk} from '../helpers/result.js'

/** Makes permissions apply to root as well. */
const UNPRIVILEGED = process.getuid?.() === 0 ? 'setpriv --bounding-set=-dac_override,-dac_read_search' : ''
const ODD_NAME = 'privat: größe\n\\'

for (const [backend, isRemote] of [
  ['files', false],
  ['files', true],
  ['restic', false],
  ['restic', true],
] as const) {
  describe(`backups of ${isRemote ? 'remote' : 'local'} folders with the ${backend} backend`, () => {
    let lab: FileLab
    const at = (name: string): string => path.join(lab.source, name)

    function open(): Autopilot {
      const autopilot = lab.open()
      // Without a cache folder, restic would get a remote host's files as one tar stream.
      Object.assign(autopilot.installation, {cacheFolder: lab.at('cache')})
      return autopilot
    }

    const backUp = () => lab.backUp(lab.service, open())
    async function problems(): Promise<Record<string, string>> {
      const [newest] = expectOk(await lab.list())
      return Object.fromEntries(newest!.components!.flatMap(({name, problem}) => (problem ? [[name, problem]] : [])))
    }

    async function storedFiles(backup: string): Promise<string[]> {
      const folder = expectOk(await lab.extract(backup)) + lab.source
      return fs.readdirSync(folder, {recursive: true, encoding: 'utf8'})
    }

    beforeEach(async () => {
      lab = await FileLab.create()
      lab.backup = {backend}
      lab.write('cat.jpg', 'cat')
      for (const program of ['tar', 'restic']) lab.wrap(program, `exec ${UNPRIVILEGED} $real "$@"`)

      fs.writeFileSync(lab.at('bin/ssh'), '#!/bin/sh\nfor line; do :; done; exec sh -c "$line"\n', {mode: 0o755})
      if (isRemote) lab.service = {...lab.service, host: {destination: 'nas'}}
    })
    afterEach(() => {
      for (const name of ['', ODD_NAME, 'many']) if (fs.existsSync(at(name))) fs.chmodSync(at(name), 0o700)

      lab.remove()
    })

    it('unreadable paths are problems, the rest is stored, and a restore leaves them in place', async () => {
      for (const name of [`${ODD_NAME}/diary`, 'key']) lab.write(name, 'secret')

      expectOk(await backUp())
      for (const name of [ODD_NAME, 'key']) fs.chmodSync(at(name), 0)

      const {backup, warnings} = expectOk(await backUp())
      expect(warnings).to.equal(undefined)
      const reported = await problems()
      expect(reported).to.have.keys(at(ODD_NAME), at('key'))
      expect(reported[at('key')]).to.match(/^cannot read \/.*\/key \([a-z ]+\)$/)
      expect(await storedFiles(backup)).to.deep.equal(['cat.jpg'])
      expectOk(await lab.restore(backup))
      expect(fs.readdirSync(lab.source)).to.have.members(['cat.jpg', ODD_NAME, 'key'])

      for (const name of [ODD_NAME, 'key']) fs.chmodSync(at(name), 0o700)

      expect(await storedFiles(expectOk(await backUp()).backup)).to.include.members([`${ODD_NAME}/diary`, 'key'])
      expect(await problems()).to.deep.equal({})
    })

    it('many unreadable files are one problem of their folder, and an unreadable source fails the backup', async () => {
      for (let index = 0; index < 100; index++) lab.write(`many/${index}`, 'x')

      fs.chmodSync(at('many'), 0o400)
      expectOk(await backUp())
      const reported = await problems()
      expect(reported).to.have.keys(at('many'))
      expect(reported[at('many')]).to.contain('cannot read 100 files or folders')

      fs.chmodSync(lab.source, 0)
      expect(expectErr(await backUp()).message).to.contain(`cannot back up photos: cannot read ${lab.source} (`)
    })

    it('names a file that keeps changing as possibly inconsistent', async () => {
      lab.write('store', 'x')
      lab.wrap('tar', `echo >>${at('store')}; exec $real "$@"`)
      expect(expectOk(await backUp()).warnings).to.deep.equal([
        `possibly inconsistent files, which kept changing during the backup: ${at('store')}`,
      ])
    })

    if (backend === 'files') {
      it('a folder that disappears or a log that grows causes no warning', async () => {
        // tar runs the action while it reads the large file, after it has listed the folder.
        const whileReading = (action: string) =>
          lab.wrap('tar', `exec $real --checkpoint=20 --checkpoint-action='exec=${action}' "$@"`)
        lab.write('tmp/a-large', 'x'.repeat(2 ** 20))
        lab.write('tmp/b/file', 'x')
        whileReading(`rm -rf ${at('tmp')}`)
        expect(expectOk(await backUp()).warnings).to.equal(undefined)

        lab.write('log', 'x'.repeat(2 ** 20))
        whileReading(`echo >>${at('log')}`)
        expect(expectOk(await backUp()).warnings).to.equal(undefined)
      })
    }
  })
}
