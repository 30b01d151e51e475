import {expect} from 'chai'
import {patternTest, volatileTest} from '../../../../../src/autopilot/core/programs/exclude-patterns.js'
import {libvirt} from '../../../../../src/autopilot/platforms/libvirt/service.js'

describe('exclude and volatile patterns', () => {
  for (const [pattern, root, inner] of [
    ['cache', '/mnt/cache/app', 'cache'],
    ['**/cache', '/cache/app', 'a/cache'],
    ['cache/**/file', '/mnt/cache/app', 'cache/a'],
    ['cache**file', '/mnt/cache/app', 'cache'],
    ['app/photos', '/srv/app', 'a/b/app/photos'],
    ['*/photos', '/srv/app', 'a/photos'],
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

  it('a name pattern matches at every depth below sources of different depths, and * stays within a name', () => {
    const matches = patternTest(['app/*.log'], ['/app', '/srv/a/b/app'])
    for (const depth of [0, 1, 2, 3, 4, 5]) {
      const folder = `/app/${'x/'.repeat(depth)}app`
      expect([matches(`${folder}/a.log`), matches(`${folder}/kept/a.log`)], folder).to.deep.equal([true, false])
    }

    expect(matches('/srv/a/b/app/a.log')).to.equal(false)
  })

  for (const [pattern, volatile, watched] of [
    ['/srv/[SubsPlease]*', '[SubsPlease] One', 'Pokemon'],
    ['[SubsPlease]*', '[SubsPlease] One', 'Pokemon'],
    ['/srv/[2019-2020]*', '[2019-2020] inbox', '2021'],
    ['*.log.[0-9]', 'app.log.1', 'app.log.x'],
    ['/srv/[old] [0-9a-f]', '[old] c', 'o c'],
    ['/srv/seasons [1-3]', 'seasons [1-3]', 'seasons 4'],
  ] as const) {
    it(`the volatile pattern ${pattern} matches ${volatile}, but not ${watched}`, () => {
      const matches = volatileTest([pattern], ['/srv'])
      expect([matches(`/srv/${volatile}/file`), matches(`/srv/${watched}/file`)]).to.deep.equal([true, false])
    })
  }

  it("a libvirt VM's update overlay is volatile, although it is a source itself", () => {
    const disks = ['/images/web.homelab-20260103-030405-abcd', '/images/web.qcow2']
    const {volatile = []} = libvirt.read!({name: 'web'} as never)
    expect(disks.filter(volatileTest(volatile, disks))).to.deep.equal([disks[0]])
  })
})
