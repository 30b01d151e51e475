import fs from 'node:fs'
import {expect} from 'chai'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {FileLab} from '../../../../helpers/autopilot/file-lab.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

describe('an archive from a hostile host', () => {
  let lab: FileLab
  beforeEach(async () => (lab = await FileLab.create()))
  afterEach(() => lab.remove())

  it('a host cannot add paths outside of backup_paths to an archive', async () => {
    const path = process.env['PATH']
    const tar = `PATH='${path}'; case $* in *--file=-*) set -- "$@" '.${lab.source}-other'; esac; exec tar "$@"`
    fs.writeFileSync(`${lab.source}-other`, 'attack')
    fs.mkdirSync(lab.at('bin'))
    fs.writeFileSync(lab.at('bin/tar'), `#!/bin/sh\n${tar}\n`, {mode: 0o755})
    lab.write('photo', 'genuine')
    lab.programs = new Programs({PATH: `${lab.at('bin')}:${path}`})
    expect(expectErr(await lab.backUp()).message).to.contain('outside of the paths to back up')
    expect(expectOk(await lab.list())).to.deep.equal([])
  })
})
