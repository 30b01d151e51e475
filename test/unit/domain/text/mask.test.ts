import {expect} from 'chai'
import {maskSavedConfig} from '../../../../src/domain/backup/saved-config.js'
import {documentDifferences} from '../../../../src/domain/resource/differences.js'
import {MASK} from '../../../../src/domain/text/mask.js'

describe('masked container variables', () => {
  for (const [line, expected] of [
    ['lxc.environment: A=b=c, d\u2028e', `lxc.environment: A=${MASK}`],
    ['lxc.environment.hooks = A=b', `lxc.environment.hooks = A=${MASK}`],
    ['#lxc.environment: A=b', `#lxc.environment: A=${MASK}`],
    ['env: A=b\0C=d', `env: A=${MASK}\0C=${MASK}`],
    ['lxc.environment: TERM\nnet0: name=eth0', 'lxc.environment: TERM\nnet0: name=eth0'],
    ['lxc.environment: A=b\rlxc.hook.start=/x', `lxc.environment: A=${MASK}\rlxc.hook.start=/x`],
    ['scsi0: serial=lxc.environment:=,file=/dev/sda', 'scsi0: serial=lxc.environment:=,file=/dev/sda'],
    ['mp0: mp=/a\u2028env:=,volume=/etc', 'mp0: mp=/a\u2028env:=,volume=/etc'],
  ] as const) {
    it(`masks only the values in ${JSON.stringify(line)}`, () => {
      expect(maskSavedConfig(line)).to.equal(expected)
      expect(maskSavedConfig(expected)).to.equal(expected)
    })
  }

  it('masks the variables of an old export in a comparison', () => {
    expect(documentDifferences({options: {env: 'A=b\0C=d', lxc: ['lxc.environment: E=f']}}, {})).to.deep.equal([
      {key: 'options.env', before: `A=${MASK} C=${MASK}`},
      {key: 'options.lxc', before: [`lxc.environment: E=${MASK}`]},
    ])
  })
})
