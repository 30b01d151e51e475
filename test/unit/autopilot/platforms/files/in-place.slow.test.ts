import {checkExactRestores} from '../../../../helpers/autopilot/exact-restores.js'
import {FileLab} from '../../../../helpers/autopilot/file-lab.js'

describe('restores in place of random trees', () => {
  it('a restore from an archive is exact, loses no file, survives kills, and can be undone', async () => {
    async function createLab(): Promise<FileLab> {
      const lab = await FileLab.create()
      lab.backup = {compression: 'gzip'}
      return lab
    }

    await checkExactRestores(createLab, Number(process.env['RUNS'] ?? 8))
  }).timeout(1_800_000)
})
