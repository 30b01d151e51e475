import {spawnSync} from 'node:child_process'
import path from 'node:path'
import {expect} from 'chai'
import {ConfigFolder} from '../helpers/cli/config-folder.js'

describe('the script that finds reworded texts of Proxmox VE', function () {
  this.timeout(120_000)
  let folder: ConfigFolder
  beforeEach(() => {
    folder = new ConfigFolder()
  })
  afterEach(() => folder.remove())

  function run(...names: string[]) {
    const folders = names.map((name) => path.join(folder.path, name))
    return spawnSync(process.execPath, ['scripts/release/missing-texts.ts', ...folders], {encoding: 'utf8'})
  }

  it('lists the words that only comments and tests still have, and joins the lines of a string', () => {
    const kept = 'die "guest ID $id was used"\n    . " before\\n";\n'
    const gone = 'die "protection mode enabled\\n";\n'
    folder.write('old/pve-manager/Guest.pm', kept + gone)
    folder.write('new/pve-manager/Guest.pm', `${kept}# ${gone}`)
    folder.write('new/pve-manager/test/guest.pl', gone)

    expect(run('new').stdout).to.contain('"protection mode enabled"').and.not.contain('"was used before"')
    expect(run('new', 'old').stdout).to.match(
      /^src.repositories.failure-rules\.ts:\d+: "protection mode enabled"\n1 of \d+ patterns/,
    )
  })

  it('refuses a folder without sources, in which every word would be missing', () => {
    expect(run('.')).to.include({status: 2, stdout: ''})
  })
})
