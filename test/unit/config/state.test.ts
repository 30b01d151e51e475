import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {shutdownRecordOf} from '../../../src/config/state/shutdown-record.js'
import {readStateFiles, stateKey} from '../../../src/config/state/state-file.js'
import {StoppedGuestFiles} from '../../../src/config/state/stopped-guests.js'
import {replacementRecord} from '../../../src/domain/resource/guest/replacement.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {expectOk} from '../../helpers/result.js'

const FIXTURES = fileURLToPath(new URL('../../fixtures/state-files', import.meta.url))
const versions = fs.readdirSync(FIXTURES).filter((name) => name !== 'README.md')

for (const version of versions) {
  describe(`the state files that ${version} wrote`, () => {
    const stateFolder = path.join(FIXTURES, version)
    let folder: ConfigFolder
    beforeEach(() => {
      folder = new ConfigFolder()
    })
    afterEach(() => folder.remove())
    const environment = () => folder.environment({env: {HOMELAB_STATE_DIR: stateFolder}})

    it('the record of a cluster shutdown is found, and loses no field', () => {
      const [file] = fs.globSync('shutdowns/*.json', {cwd: stateFolder})
      const written: unknown = JSON.parse(fs.readFileSync(path.join(stateFolder, file!), 'utf8'))

      expect(expectOk(shutdownRecordOf(environment(), 'simulator').read())).to.deep.equal(written)
    })

    if (fs.existsSync(path.join(stateFolder, 'storage-drains'))) {
      it('a storage drain recognizes the guest that it had shut down', () => {
        const stopped = new StoppedGuestFiles(environment(), 'simulator', 'local-lvm')

        expect(expectOk(stopped.has({vmid: 200, name: 'dns', type: 'lxc'}))).to.equal(true)
      })
    }

    for (const file of fs.globSync('replacements/*/*.json', {cwd: stateFolder})) {
      it('the record of a replacement is found, and loses no field', () => {
        const written: unknown = JSON.parse(fs.readFileSync(path.join(stateFolder, file), 'utf8'))
        const found = readStateFiles(environment(), `replacements/${stateKey(['simulator', 'lab'])}`, replacementRecord)

        expect(found.map((record) => expectOk(record))).to.deep.equal([written])
      })
    }
  })
}
