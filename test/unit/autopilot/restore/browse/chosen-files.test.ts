import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import {FileLab} from '../../../../helpers/autopilot/file-lab.js'

describe('restoring a chosen folder', () => {
  let lab: FileLab
  beforeEach(async () => {
    lab = await FileLab.create()
    lab.backup = {backend: 'files', compression: 'none'}
  })
  afterEach(() => {
    // Only root can delete files in a read-only folder.
    execFileSync('chmod', ['-R', 'u+w', lab.home])
    lab.remove()
  })

  it('keeps a read-only folder read-only', async () => {
    lab.write('album/cat.jpg', 'purr')
    fs.chmodSync(lab.at('source/album'), 0o500)
    expect((await lab.backUp()).isOk()).to.equal(true)
    expect((await lab.restorePath(lab.at('source/album'), lab.at('out'))).isOk()).to.equal(true)
    expect(fs.statSync(lab.at('out/album')).mode & 0o777).to.equal(0o500)
  })
})
