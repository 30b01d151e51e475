import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {Readable} from 'node:stream'
import {buffer} from 'node:stream/consumers'
import {expect} from 'chai'
import {subtreeOf} from '../../../../../src/autopilot/core/programs/tar-subtree.js'

const LONG = `ü${'n'.repeat(150)}`

describe('subtrees of tar archives', () => {
  let home: string
  const at = (name: string): string => path.join(home, name)
  const pack = (...options: string[]): Buffer =>
    execFileSync('tar', ['--create', '--sort=name', `--directory=${home}`, ...options, './data'])

  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-subtree-'))
    for (const folder of ['data/trip', 'data/trip2', 'out']) fs.mkdirSync(at(folder), {recursive: true})

    fs.writeFileSync(at(`data/a${LONG}`), 'purr', {mode: 0o640})
    fs.truncateSync(at(`data/a${LONG}`), 100_000)
    fs.writeFileSync(at('data/trip2/other'), 'other')
    for (const name of ['first', LONG]) fs.linkSync(at(`data/a${LONG}`), at(`data/trip/${name}`))
  })
  afterEach(() => fs.rmSync(home, {recursive: true, force: true}))

  for (const options of [['--format=gnu'], ['--format=posix'], ['--format=posix', '--sparse']]) {
    it(`hard links get the contents that are stored outside of the subtree, with ${options.join(' ')}`, async () => {
      const outsideLinks = [{stored: `/data/a${LONG}`, link: `/data/trip/${LONG}`}]
      const input = await buffer(subtreeOf(Readable.from([pack(...options)]), {path: '/data/trip', outsideLinks}))
      execFileSync('tar', ['--extract', '--preserve-permissions', `--directory=${at('out')}`], {input})
      const names = fs.readdirSync(at('out/data'), {recursive: true})
      expect(names).to.have.members(['trip', 'trip/first', `trip/${LONG}`])
      const {mode, nlink} = fs.statSync(at('out/data/trip/first'))
      expect([mode & 0o777, nlink]).to.deep.equal([0o640, 2])
      expect(fs.readFileSync(at('out/data/trip/first')).equals(fs.readFileSync(at('data/trip/first')))).to.equal(true)
    })
  }

  it('an archive that is cut off after the subtree is rejected', async () => {
    const archive = pack('--blocking-factor=1').subarray(0, -1024)
    const outcome = await buffer(subtreeOf(Readable.from([archive]), {path: '/data/trip'})).catch(String)
    expect(outcome).to.contain('the end of the archive is missing')
  })
})
