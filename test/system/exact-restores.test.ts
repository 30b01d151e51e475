import fs from 'node:fs'
import {checkExactRestores} from '../helpers/autopilot/exact-restores.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {putQuickRepository, QUICK_PASSWORD} from '../helpers/copy-lab.js'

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
