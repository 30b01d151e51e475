import {expect} from 'chai'
import {MANIFEST} from '../../../../../src/autopilot/platforms/databases/manifest.js'
import {prepareDatabases} from '../../../../../src/autopilot/platforms/databases/restore.js'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {ConfigFolder} from '../../../../helpers/config-folder.js'

describe('a dump that names root as its user', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => folder.remove())

  it('a dump is never loaded as root on a host', async () => {
    for (const user of ['0:0', '00:100']) {
      const contents = {tables: {}, settings: {}}
      const dump = {engine: 'postgresql', name: 'db', path: '/srv/db', folder: 'db', user, contents}
      folder.write(MANIFEST, JSON.stringify({dumps: [dump], sqlite: []}))
      const prepared = await prepareDatabases(
        {folder: folder.path},
        {pathOf: (path) => path},
        new Programs(process.env),
      )
      expect(prepared._unsafeUnwrapErr().message).to.contain('as root, because a dump can run commands')
    }
  })
})
