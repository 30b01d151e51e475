import {expect} from 'chai'
import {parse} from 'yaml'
import {draftText} from '../../../../src/autopilot/config/draft.js'
import {readHelperResult} from '../../../../src/autopilot/updates/helper-script.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('the helper-script strategy', () => {
  it('reads the versions from colored output', () => {
    const log = '\u001B[H\u001B[2J\r\u001B[K  ✔️  \u001B[1;92mUpdate available: Web Vault 1.2 → 1.3\u001B[m\n'
    expect(expectOk(readHelperResult('0', log)).updates).to.deep.equal([
      {name: 'Web Vault', installed: '1.2', available: '1.3'},
    ])
  })

  it('assumes that nothing has changed only if the script says so', () => {
    const none = '  ✔️  No update available: app (1.3)\n'
    const logs = [none, `  ✔️  Updated LXC\n${none}`, 'done\n']
    const unchanged = logs.map((log) => expectOk(readHelperResult('0', log)).isUnchanged)
    expect(unchanged).to.deep.equal([true, undefined, undefined])
  })

  for (const [code, log, problem] of [
    ['0', '', 'could not download its script'],
    ['0', 'curl: (22) The requested URL returned error: 404', 'could not download its script: curl: (22)'],
    ['0', '  ✖️  No App Installation Found!', 'reported an error'],
    ['75', 'banner', 'this update needs interactive input'],
    ['113', 'banner', 'less memory'],
    ['1', 'npm failed', 'exit code 1: npm failed'],
  ] as const) {
    it(`fails with "${problem}" after exit code ${code}`, () => {
      expect(expectErr(readHelperResult(code, log)).message).to.contain(problem)
    })
  }

  it('is suggested by init with a warning, and never switched on', () => {
    const tagged = {type: 'lxc', hasHelperScript: true} as const
    const services = [
      {...tagged, name: 'wiki', vmid: 100},
      {...tagged, name: 'dns', vmid: 101, packages: 'apt' as const},
    ]
    const text = draftText({services}, {updates: 'apply'})
    expect(text.match(/helper-script.*runs a script from the internet/g)).to.have.length(2)
    expect(JSON.stringify(parse(text))).not.to.contain('helper-script')
  })
})
