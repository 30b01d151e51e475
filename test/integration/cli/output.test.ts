import {execFile, spawnSync} from 'node:child_process'
import fs from 'node:fs'
import {promisify} from 'node:util'
import {expect} from 'chai'
import {PROGRAM, RUNTIME} from '../../helpers/cli/program.js'
import {lab} from '../../helpers/placement/lab.js'
import {startCluster} from '../../helpers/proxmox/cluster.js'

describe('output that cannot be written', () => {
  for (const argv of [['--version'], ['help', 'exit-codes', '--json'], ['context', 'list', '--json']]) {
    it(`ends ${argv.join(' ')} with exit 1 and one line when the disk is full`, function () {
      if (!fs.existsSync('/dev/full')) throw new Error('this machine has no /dev/full')

      const full = fs.openSync('/dev/full', 'w')
      const {status, stderr} = spawnSync(RUNTIME, [PROGRAM, ...argv], {
        encoding: 'utf8',
        stdio: ['ignore', full, 'pipe'],
      })
      fs.closeSync(full)
      expect(status).to.equal(1)
      expect(stderr).to.match(/^error: cannot write output: [^\n]+\n$/)
    })
  }
})

describe('--jq in the built program', () => {
  // The library by itself takes quadratic time, which for so many guests is longer than a test may take.
  it('reads and writes thousands of guests', async () => {
    const cluster = await startCluster({fixture: lab(5000, (guest) => guest)})
    try {
      const {stdout} = await promisify(execFile)(RUNTIME, [PROGRAM, 'proxmox', 'vm', 'list', '--jq', '.[]'], {
        env: {PATH: process.env['PATH'], ...cluster.env},
        maxBuffer: 2 ** 27,
      })
      expect(stdout.match(/"vmid"/g)).to.have.length(5000)
    } finally {
      await cluster.stop()
    }
  })
})
