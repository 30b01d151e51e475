import {expect} from 'chai'
import {patternTest, volatileTest} from '../../../../../src/autopilot/core/programs/exclude-patterns.js'
import {libvirt} from '../../../../../src/autopilot/platforms/libvirt/service.js'

describe('exclude and volatile patterns', () => {
  for (const [pattern, root, inner] of [
    ['cache', '/mnt/cache/app', 'cache'],
    ['**/cache', '/cache/app', 'a/cache'],
    [String.raw`\[old]`, '/mnt/[old]/app', '[old]'],
  ] as const) {
    it(`the name pattern ${pattern} matches only below ${root}`, () => {
      const matches = patternTest([pattern], [root])
      expect([matches(`${root}/${inner}/file`), matches(`${root}/photos/file`)]).to.deep.equal([true, false])
    })
  }

  it('a name pattern matches below / if another source has that name', () => {
    expect(patternTest(['cache'], ['/', '/mnt/cache'])('/var/cache/file')).to.equal(true)
  })

  it("a libvirt VM's update overlay is volatile, although it is a source itself", () => {
    const disks = ['/images/web.homelab-20260103-030405-abcd', '/images/web.qcow2']
    const {volatile = []} = libvirt.read!({name: 'web'} as never)
    expect(disks.filter(volatileTest(volatile, disks))).to.deep.equal([disks[0]])
  })
})
