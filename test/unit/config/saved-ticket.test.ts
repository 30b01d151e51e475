import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {SavedTicket} from '../../../src/config/saved-ticket.js'
import {Secret} from '../../../src/domain/text/secret.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'

describe('the saved ticket of a password login', () => {
  const NOW = Date.parse('2026-01-02T03:04:05Z')
  let folder: ConfigFolder
  beforeEach(() => {
    folder = new ConfigFolder()
  })
  afterEach(() => folder.remove())
  const file = () => path.join(folder.path, 'state/tickets/lab.json')
  const saved = () => new SavedTicket('lab', folder.environment())

  it('a saved ticket is valid until it expires, unless the clock was wrong', () => {
    expect(saved().load(NOW)).to.equal(undefined)
    saved().save(new Secret('PVE:root@pam:1'), NOW)
    expect(fs.statSync(file()).mode & 0o777).to.equal(0o600)
    expect(
      saved()
        .load(NOW + 100 * 60_000)
        ?.reveal(),
    ).to.equal('PVE:root@pam:1')
    for (const at of [NOW + 111 * 60_000, NOW - 1000]) expect(saved().load(at)).to.equal(undefined)
  })

  it('a saved ticket is deleted once refused, and ignored if others can read or write it', () => {
    saved().save(new Secret('x'), NOW)
    for (const mode of [0o644, 0o622]) {
      fs.chmodSync(file(), mode)
      expect(saved().load(NOW)).to.equal(undefined)
    }

    saved().save(undefined, NOW)
    expect(fs.existsSync(file())).to.equal(false)
  })
})
