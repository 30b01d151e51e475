import {expect} from 'chai'
import {isBackupOf} from '../../../../src/domain/guest/identity.js'
import {buildOf, compareMadeFrom, FROM_COMMAND, type CurrentSource} from '../../../../src/domain/guest/made-from.js'
import {readOrigin, withOrigin, withoutOrigin, type MadeFrom} from '../../../../src/domain/guest/origin.js'
import {forbidsReuse} from '../../../../src/domain/guest/vmid.js'

const clone = {source: 'golden', userData: 'a', build: 'first'}
const now = {source: 'golden', userData: 'a', builds: ['first']}

describe('what a guest was made from', () => {
  for (const [title, made, current, outdated, isProved] of [
    ['the same build', {}, {}, [], true],
    ['one of several copies', {}, {builds: ['other', 'first']}, [], true],
    ['the same template under its VMID', {}, {source: '9000'}, [], true],
    ['an earlier build', {}, {builds: ['second']}, ['earlier-build'], false],
    ['another template', {}, {source: 'debian', builds: ['second']}, ['other-source'], false],
    ['other user data', {}, {userData: 'b'}, ['other-user-data'], false],
    ['a template that is gone', {}, {builds: []}, [], false],
    ['a template that cannot be read', {}, {builds: undefined}, [], false],
    ['an image', {build: undefined}, {builds: []}, [], true],
    ['a command', {userData: FROM_COMMAND}, {userData: FROM_COMMAND}, [], false],
  ] as [string, Partial<MadeFrom>, Partial<CurrentSource>, string[], boolean][]) {
    it(title, () => {
      expect(compareMadeFrom({...clone, ...made}, {...now, ...current})).to.deep.equal({outdated, isProved})
    })
  }

  it('a template keeps its build through changes of its settings, but not through a rebuild with its VMID', () => {
    const build = (config: Record<string, unknown>) => buildOf({type: 'qemu', vmid: 9000}, config)
    expect(build({smbios1: 'uuid=1', cores: 2, meta: 'uid=7'})).to.equal(build({smbios1: 'uuid=1'}))
    expect(build({smbios1: 'uuid=2'})).not.to.equal(build({smbios1: 'uuid=1'}))
  })

  it('the mark holds the record, and a mark without one is still read', () => {
    const origin = {createdMs: 5000, from: 'golden', made: clone, replaces: 1000, set: 'lab'}
    const notes = withOrigin('mine', 104, origin)
    expect([readOrigin(notes, 104), withoutOrigin(notes)]).to.deep.equal([origin, 'mine'])
    expect(readOrigin('<!-- homelab: 104 created 1970-01-01T00:00:05.000Z set=lab -->', 104)).to.deep.equal({
      createdMs: 5000,
      set: 'lab',
    })
  })

  it('a container does not own the backups of the one that it replaced, although it has its MAC address', () => {
    const saved = {net0: 'name=eth0,hwaddr=BC:24:11:00:00:01'}
    const createdMs = Date.parse('2027-01-10T10:00:00.500Z')
    const owns = (replaces: number | undefined, time: string) =>
      isBackupOf('lxc', {...saved, description: withOrigin('', 104, {createdMs, replaces})}, saved, time)
    expect(owns(1, '2027-01-10T09:59:59Z')).to.equal(false)
    expect(owns(1, '2027-01-10T10:00:00Z')).to.equal(true)
    expect(owns(undefined, '2027-01-10T09:59:59Z')).to.equal(true)
  })

  it('only an enforced next-id option forbids the VMID of a deleted guest', () => {
    const options = ['', 'unique=1', 'enforce=1', 'enforce=1,unique=1', 'enforce=1,lower=200', 'enforce=1,upper=104']
    expect(options.map((option) => forbidsReuse(option, 104))).to.deep.equal([false, false, false, true, true, true])
  })
})
