import {expect} from 'chai'
import {judgeTags, type TagFacts} from '../../../../src/domain/image/newer-tags.js'
import {REAL_TAGS} from './real-tags.js'

const newerTags = (current: string, tags: readonly string[], facts?: TagFacts) =>
  judgeTags(current, tags, facts).offered

function seen(current: string, tags: string, facts?: TagFacts): string[] {
  return judgeTags(current, tags.split(' '), facts).seen.map(({reason, tag}) => `${tag}: ${reason}`)
}

function offered(current: string, tags: readonly string[]): string {
  const {major = '-', minor = '-', patch = '-'} = newerTags(current, tags)
  return `${patch} ${minor} ${major}`
}

const RULES = [
  [
    'a counter may rise',
    '4.0.9-r0-ls99',
    '4.0.9-r0-ls100 4.0.9-r0-ls98 4.1.0-r0-ls101 4.2.0-ls102',
    '4.0.9-r0-ls100 4.1.0-r0-ls101 -',
  ],
  [
    'a counter starts again with a new version',
    '8.0.3-debian-12-r5',
    '8.0.4-debian-12-r0 8.0.5-debian-13-r0',
    '8.0.4-debian-12-r0 - -',
  ],
  ['a bare number alone is no update', '1.2.3-1', '1.2.3-2 1.2.3-1234567 1.2.3-20240329', '- - -'],
  [
    'a bare number stays where it exists',
    '4.0.9-18',
    '4.0.10-18 4.0.10-22 4.0.11-22 4.1.0-20 4.1.0-22',
    '4.0.10-18 4.1.0-22 -',
  ],
  ['a date after the version is a counter', '1.2.3-20240329', '1.2.3-20240401', '1.2.3-20240401 - -'],
  ['a patch number may rise', '2.5.0p9', '2.5.0 2.5.0p8 2.5.0p14 2.6.0 2.7.0b1', '2.5.0p14 2.6.0 -'],
  ['a patch number follows the first release', '2.5.0', '2.5.0p1', '2.5.0p1 - -'],
  ['a date and a time are one number', '20261217_100404', '20261217_093012 20270105_081530', '- - 20270105_081530'],
  ['a beta follows a beta', 'v0.21.6-beta', 'v0.21.8-beta v0.21.9-beta.rc1 v0.22.0-alpha', 'v0.21.8-beta - -'],
  ['the number of a beta may rise', '1.0.0-beta.9', '1.0.0-beta.8 1.0.0-beta.12 1.0.0-rc.1', '1.0.0-beta.12 - -'],
  ['the version in a variant stays', '0.7.0-pg16', '0.7.4-pg16 0.8.0-pg17 pg17', '0.7.4-pg16 - -'],
  ['the version in a prefix stays', 'pg14-v0.2.0', 'pg14-v0.3.0 pg16-v0.4.0', '- pg14-v0.3.0 -'],
  ['a calendar version follows no other version', '2.5.8', '2.6.1 2021.12.16', '- 2.6.1 -'],
  ['a date with dashes is one number', '2024-03-29', '2024-03-30 2024-02-31 2025', '- - 2024-03-30'],
  ['a build number may rise', 'stable-9646', 'stable-10008 unstable-10100 stable', '- - stable-10008'],
  ['a build number with a letter may rise', 'server-b4000', 'server-b4100 server-cuda-b4200', '- - server-b4100'],
  ['a build number or a hash follows no version', '16', '17 4521 1234567 3e747d0 sha-1234567', '- - 17'],
  ['a version may gain a digit', '9.6', '10.1 16.4', '- - 16.4'],
  [
    'a commit or an architecture is no release',
    '1.2.3',
    '1.2.4-3fa9c1e 1.2.4-arm64 amd64-1.2.4 sha256-0a1b.sig',
    '- - -',
  ],
  ['an architecture stays', 'x86_64-1.2.3', 'x86_64-1.2.4 aarch64-1.2.5 1.2.6', 'x86_64-1.2.4 - -'],
  [
    'a release is preferred to a release candidate',
    '2.0.0-rc.1',
    '2.0.0-rc.2 2.0.0 2.0.1-rc.1 2.1.0-rc.1 2.2.0b1 1.9.0',
    '2.0.0 2.1.0-rc.1 -',
  ],
  ['a digest is ignored', `1.2.3@sha256:${'a'.repeat(64)}`, '1.2.4', '1.2.4 - -'],
  ['text that is no valid tag is ignored', '1.2.3', '1.2.4\n 1.2.5\u001B[2J $(1.2.6) ١.٢.٧', '- - -'],
] as const

/** The current tag, the other tags, and those that are seen but not offered. */
const SEEN: readonly (readonly [string, string, ...string[]])[] = [
  ['1.27.1-alpine3.20', '1.27.5 1.27.5-perl 1.27.5-alpine3.21 1.27 1', '1.27.5-alpine3.21: another variant'],
  ['1.27.5-alpine3.20', '1.27.5-alpine3.19 1.27.5-alpine3.21', '1.27.5-alpine3.21: another variant'],
  ['4.0.9-18', '4.0.9 4.0.9-20 4.0.9-22', '4.0.9-22: another variant'],
  ['0.7.6-nbxyz9', '0.7.6-nbxyz8 0.7.6-nbxyz30', '0.7.6-nbxyz30: another variant'],
  ['2026w14', '2026w13 2026w15 2027w01', '2026w15: another variant', '2027w01: another variant'],
  ['26.12', '26.11.3 26.12.1', '26.12.1: another count of numbers'],
  ['26.11.3', '26.11 26.12', '26.12: another count of numbers'],
  ['v1.2.3', '1.2.3 1.3.0', '1.3.0: another variant'],
  ['pg14-v0.2.0', 'pg16-v0.4.0', 'pg16-v0.4.0: another variant'],
  ['2.5.8', '2027.1.0', '2027.1.0: another numbering'],
  ['1.2.3', '1.2.3-rc.1 1.3.0-rc.1', '1.3.0-rc.1: prerelease'],
  ['1.0.0-alpha.3', '1.0.0-beta.1', '1.0.0-beta.1: prerelease'],
  ['1.27.5-alpine', '1.27.5 1.27.5-perl 1.27.5-alpine3.21 1.27-alpine 1 nightly-4999 sha-4fa9c1e'],
  ['16.4-alpine', '16.6-alpine 16.6 16.5-bookworm'],
  ['7.4', '7.4.0 7.4.1 7'],
  ['16', '16.6 16.6-alpine'],
]

describe('newer tags', () => {
  for (const [current, tags, ...expected] of SEEN) {
    it(`${current} sees ${expected.join(', ') || `nothing else in ${tags}`}`, () => {
      expect(seen(current, tags)).to.deep.equal(expected)
    })
  }

  it('versions above latest are seen, unless the running one is above it too', () => {
    const tags = '4.8.7.0 4.8.8.0 4.9.0.29 4.9.0.30'
    const facts = {
      digests: new Map([
        ['latest', 'a'],
        ['4.8.8.0', 'a'],
      ]),
    }
    expect(newerTags('4.8.7.0', tags.split(' '), facts)).to.deep.equal({patch: '4.8.8.0'})
    expect(newerTags('4.8.8.0', tags.split(' '), facts)).to.deep.equal({})
    expect(seen('4.8.8.0', tags, facts)).to.deep.equal(['4.9.0.30: above latest'])
    expect(newerTags('4.9.0.29', tags.split(' '), facts)).to.deep.equal({patch: '4.9.0.30'})
  })

  it('an old build is not offered, and hides no release', () => {
    const facts = {oldBuilds: new Set(['14.3.9'])}
    expect(newerTags('4.6.2', ['5.1.2', '14.3.9', '20.04.1'], facts)).to.deep.equal({major: '5.1.2'})
    expect(seen('4.6.2', '5.1.2 14.3.9 20.04.1', facts)).to.deep.equal([
      '20.04.1: another numbering',
      '14.3.9: old build',
    ])
  })

  it('another name of the running image is not newer', () => {
    const digests = new Map([
      ['11.4', 'a'],
      ['11.4.8', 'a'],
    ])
    expect(seen('11.4', '11.4.2 11.4.8', {digests})).to.deep.equal([])
  })

  for (const [source, rows] of Object.entries(REAL_TAGS)) {
    it(`follows the real tag schemes in ${source}`, () => {
      for (const [image, current, tags, expected] of rows) {
        expect(offered(current, tags.split(' ')), `${image}:${current}`).to.equal(expected)
      }
    })
  }

  for (const [title, current, tags, expected] of RULES) {
    it(title, () => expect(offered(current, tags.split(' '))).to.equal(expected))
  }

  it('a tag without a version has no newer tags', () => {
    const tags = ['1', '2.0', 'pg17', 'alpine3.21', '4fa9c1e', '2345678', 'sha-2345678', 'pr-124', 'main-4fa9c1e']
    for (const current of [
      'latest',
      'pg16',
      'alpine3.20',
      '3fa9c1e',
      '1234567',
      'sha-1234567',
      'pr-123',
      'main-3fa9c1e',
      '',
    ]) {
      expect(newerTags(current, tags), current).to.deep.equal({})
    }
  })

  it('the order of the list does not matter, and an offered tag never leads back', () => {
    const rows = Object.values(REAL_TAGS).flat()
    const all = rows.flatMap(([, current, tags]) => [current, ...tags.split(' ')])
    for (const [, current] of rows) {
      const newer = newerTags(current, all)
      expect(judgeTags(current, all.toReversed())).to.deep.equal(judgeTags(current, all))
      for (const tag of Object.values<string>({...newer})) expect(newerTags(tag, [current, tag])).to.deep.equal({})
    }
  })
})
