import {expect} from 'chai'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {accountFor} from '../../../../../src/autopilot/platforms/databases/load.js'
import {Shell} from '../../../../../src/autopilot/platforms/databases/shell.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

/** Replaces `id` on a host whose login is `$LOGIN_UID`. */
const ID = `#!/bin/sh
case "$1 $3" in
  '-u ') echo "$LOGIN_UID" ;;
  '-u postgres') echo 105 ;;
  '-g postgres') echo 110 ;;
  *' root') echo 0 ;;
  *) exit 1 ;;
esac`

describe('the account that loads a dump on a host', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => folder.remove())

  function choose(runAs: string | undefined, login = '0') {
    folder.write('id', ID, 0o755)
    const programs = new Programs({PATH: `${folder.path}:${process.env['PATH']}`, LOGIN_UID: login})
    const contents = {tables: {}, settings: {}}
    const dump = {engine: 'postgresql', name: 'db', folder: 'db', user: '1000:6', contents} as const
    return accountFor(dump, runAs, new Shell(programs, undefined, undefined))
  }

  it('a dump is loaded as the configured account or that of its engine, whatever the backup names', async () => {
    expect(expectOk(await choose(undefined))).to.equal('105:110')
    expect(expectOk(await choose('70:71'))).to.equal('70:71')
    expect(expectOk(await choose('70:71', '1000'))).to.equal(undefined)
    expect(expectErr(await choose('typo')).message).to.equal('the account typo does not exist on the host')
  })

  it('a dump is never loaded as root on a host', async () => {
    for (const runAs of ['root', '00:100']) {
      expect(expectErr(await choose(runAs)).message).to.contain('as root, because a dump can run commands')
    }
  })
})
