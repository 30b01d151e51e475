import {expect} from 'chai'
import type {Sighting} from '../../../../src/autopilot/core/settings/update.js'
import {ageImages} from '../../../../src/autopilot/platforms/docker/updates/image-age.js'
import {applyMinAgeToEach} from '../../../../src/autopilot/updates/age.js'
import {readPackages} from '../../../../src/autopilot/updates/package-report.js'
import {VERSION_LABEL} from '../../../../src/domain/image/downgrade.js'
import {expectOk} from '../../../helpers/result.js'

const RULE = {now: 0, minAgeMs: 3, securityMinAgeMs: 0, sightings: []}

describe('the minimum age of packages', () => {
  it('exempts the security updates of apt, unless they have a minimum age too', () => {
    const report = `== updates
Inst a [1] (2 Debian:12.9/stable [amd64])
Inst b [1] (2 Debian-Security:12/stable-security [amd64])
Inst c [1] (2 Ubuntu:24.04/noble-updates, Ubuntu:24.04/noble-security [amd64])
Inst d-security [1] (2-security Debian:12.9/stable [amd64]) [e-security:amd64 ]
== end 0
`
    const found = expectOk(readPackages('apt', report))
    const ready = (securityMinAgeMs: number): string[] =>
      applyMinAgeToEach(found, {...RULE, securityMinAgeMs}).updates.flatMap(({name, state}) => (state ? [] : name))
    expect([ready(0), ready(1)]).to.deep.equal([['b', 'c'], []])
  })

  it('exempts the security updates of dnf', () => {
    const report = `== updates
Upgrading:
 a   x86_64   2-1   updates   10 k
 b   x86_64   2-1   updates   10 k
Operation aborted.
== end 1
== security
b.x86_64   2-1   updates
`
    const {updates} = applyMinAgeToEach(expectOk(readPackages('dnf', report)), RULE)
    expect(updates.map(({state}) => state)).to.deep.equal(['waiting', undefined])
  })

  it('keeps counting while a package source cannot be read', () => {
    const {sightings} = applyMinAgeToEach([{name: 'a', available: '2'}], RULE)
    expect(applyMinAgeToEach([{name: 'mirror', state: 'out of reach'}], {...RULE, sightings}).sightings).to.deep.equal(
      sightings,
    )
    expect(applyMinAgeToEach([], {...RULE, sightings}).sightings).to.deep.equal([])
  })
})

describe('the minimum age of images', () => {
  let sightings: readonly Sighting[]
  beforeEach(() => {
    sightings = []
  })

  /** Each image is its running and its newest version. Returns the IDs to install, such as `web2`. */
  function check(now: number, images: Readonly<Record<string, readonly [number, number]>>): string[] {
    const changed = Object.entries(images).map(([name, [old, newest]]) => ({
      name,
      old: name + old,
      newest: name + newest,
    }))
    const ids = [...changed.flatMap(({newest, old}) => [newest, old]), ...sightings.map(({version}) => version)]
    const builds = new Map(ids.map((id) => [id, {labels: {[VERSION_LABEL]: id.slice(-1)}}]))
    const aged = ageImages(changed, builds, {...RULE, now, sightings})
    sightings = aged.sightings
    return aged.updates.flatMap(({imageId = '', state}) => (state ? [] : imageId))
  }

  it('lets an image that is released daily follow at a distance', () => {
    const waiting = [0, 1, 2].flatMap((day) => check(day, {web: [1, day + 2]}))
    expect([waiting, check(3, {web: [1, 5]}), check(4, {web: [2, 6]})]).to.deep.equal([[], ['web2'], ['web3']])
  })

  it('drops an image that was withdrawn', () => {
    check(0, {web: [1, 2]})
    check(1, {web: [1, 3]})
    expect(check(9, {web: [1, 2]})).to.deep.equal(['web2'])
  })

  it('never downgrades an image that was installed by hand', () => {
    check(0, {web: [1, 2]})
    expect(check(9, {web: [3, 4]})).to.deep.equal([])
  })

  it('keeps the images of one release together, and lets others go ahead', () => {
    check(0, {web: [1, 2], db: [7, 8]})
    const all = {web: [1, 2], worker: [1, 2], db: [7, 8]} as const
    check(1, all)
    expect([check(3, all), check(4, all)]).to.deep.equal([['db8'], ['web2', 'worker2', 'db8']])
  })
})
