import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {checkExactRestores} from '../helpers/autopilot/exact-restores.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {putQuickRepository, QUICK_PASSWORD} from '../helpers/backup/copy-lab.js'
import {expectOk} from '../helpers/result.js'

const RUNS = Number(process.env['RUNS'] ?? 2)

async function resticLab(): Promise<FileLab> {
  const lab = await FileLab.create()
  lab.backup = {backend: 'restic'}
  putQuickRepository(lab.at('backups/restic'))
  fs.writeFileSync(lab.at('backups/restic.password'), QUICK_PASSWORD)
  return lab
}

describe('restores in place of random trees from restic', () => {
  it('a restore of local files from restic is exact, loses no file, survives kills, and can be undone', async () => {
    await checkExactRestores(resticLab, RUNS)
  }).timeout(1_800_000)

  it('a restore to another host from restic is exact, loses no file, survives kills, and can be undone', async () => {
    async function remoteLab(): Promise<FileLab> {
      const lab = await resticLab()
      lab.wrap('ssh', 'for command; do :; done\nexec sh -c "$command"')
      lab.service = {...lab.service, host: {destination: 'root@nas'}}
      return lab
    }

    await checkExactRestores(remoteLab, RUNS)
  }).timeout(1_800_000)
})

describe('restores in place by root, in the folder of another account', () => {
  for (const backend of ['restic', 'tar'] as const) {
    it(`${backend} restores files into a folder that another account owns`, async () => {
      const lab = await (backend === 'restic' ? resticLab() : FileLab.create())
      try {
        lab.write('album/photo', 'pixels')
        fs.linkSync(lab.at('source/album/photo'), lab.at('source/album/link'))
        await lab.backUp()
        fs.rmSync(lab.at('source/album'), {recursive: true})
        fs.chownSync(lab.home, 1000, 1000)
        const [backup] = expectOk(await lab.list())
        expect((await lab.restore(backup!.id)).mapErr(({message}) => message)).to.have.property('value')
        expect(fs.readFileSync(lab.at('source/album/link'), 'utf8')).to.equal('pixels')
        expect(fs.statSync(lab.at('source/album/link')).nlink).to.equal(2)
      } finally {
        lab.remove()
      }
    })

    it(`the owner of a parent folder cannot redirect the files that ${backend} extracts`, async () => {
      const lab = await (backend === 'restic' ? resticLab() : FileLab.create())
      try {
        const photo = path.join(lab.source, 'photo')
        fs.writeFileSync(photo, 'pixels')
        await lab.backUp()
        const [backup] = expectOk(await lab.list())
        fs.rmSync(photo)
        fs.chownSync(path.dirname(lab.source), 1000, 1000)
        const [store, victim] = [lab.at('.homelab-displaced'), lab.at('victim')]
        const attack = `cp -a ${store} ${victim}; mv ${store} ${store}-real; ln -s victim ${store}`
        const isDue = `[ -d ${store}/incoming-${lab.service.name} ] && [ ! -L ${store} ]`
        lab.wrap(backend, `if ${isDue}; then ${attack}; fi\nexec $real "$@"`)

        await lab.restore(backup!.id)
        expect(fs.readdirSync(victim, {recursive: true})).to.deep.equal([`incoming-${lab.service.name}`])
      } finally {
        lab.remove()
      }
    })
  }
})
