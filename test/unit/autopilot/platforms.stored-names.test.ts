import {expect} from 'chai'
import {NVRAM_FILE} from '../../../src/autopilot/platforms/esxi/format/archive.js'
import {DEFINITION_FILE} from '../../../src/autopilot/platforms/unraid/definition.js'

// The committed backup sets have no ESXi or Unraid backup. After a rename, a restore would silently miss these files.
describe('the names of files in backups', () => {
  it('a backup keeps the file names that earlier versions wrote', () => {
    expect([DEFINITION_FILE, NVRAM_FILE]).to.deep.equal(['unraid.json', 'vm.nvram'])
  })
})
