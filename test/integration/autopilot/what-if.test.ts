import fs from 'node:fs'
import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand} from '../../helpers/cli/run-command.js'

const GIB = 1024 ** 3

describe('autopilot estimate --size', () => {
  let home: ConfigFolder
  beforeEach(() => {
    home = new ConfigFolder()
  })
  afterEach(() => home.remove())
  const estimate = (line: string) => runCommand(['autopilot', 'estimate', ...line.split(' ')], {configDir: home.path})

  it('a what-if estimate compares three methods without a config file or state', async () => {
    const result = await estimate('--count 4 --size 100 --daily-change 2.5% --keep-daily 11 --json')
    const {assumptions, methods} = result.json()
    expect(methods).to.deep.equal([
      {method: 'full', nowBytes: 400 * GIB, fullBytes: 4400 * GIB},
      {method: 'compressed', nowBytes: 200 * GIB, fullBytes: 2200 * GIB},
      {method: 'deduplicated', nowBytes: 200 * GIB, fullBytes: 250 * GIB},
    ])
    expect(assumptions).to.deep.include({dailyChange: 0.025, compressedFraction: 0.5, retention: {daily: 11}})
    expect(fs.readdirSync(home.path)).to.deep.equal([])
  })

  it('a what-if estimate states its defaults within 80 columns', async () => {
    const {stdout} = await estimate('--size 2TiB')
    expect(stdout)
      .to.match(/^full +2 TiB +62 TiB$/m)
      .and.contain('31 backups')
      .and.contain('2% of the data')
    expect(stdout).not.to.match(/.{81}/)
  })

  for (const line of ['--keep-daily 7', 'photos --size 1', '--size 1 --daily-change 101']) {
    it(`the what-if estimate "${line}" is a usage error`, async () => {
      expect((await estimate(line)).exitCode).to.equal(2)
    })
  }
})
