import {expect} from 'chai'
import {newerTags} from '../../../../src/domain/image/newer-tags.js'
import {REAL_TAGS} from './real-tags.js'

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
  ['a number after the version is a counter', '1.2.3-1', '1.2.3-2 1.2.3-1234567 1.2.3-20240329', '1.2.3-2 - -'],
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
    'a release candidate is followed only by releases',
    '2.0.0-rc.1',
    '2.0.0-rc.2 2.0.0 2.1.0-rc.1 2.1.0b1 1.9.0',
    '2.0.0 - -',
  ],
  ['a digest is ignored', `1.2.3@sha256:${'a'.repeat(64)}`, '1.2.4', '1.2.4 - -'],
  ['text that is no valid tag is ignored', '1.2.3', '1.2.4\n 1.2.5\u001B[2J $(1.2.6) ١.٢.٧', '- - -'],
] as const

describe('newer tags', () => {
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
      expect(newerTags(current, all.toReversed())).to.deep.equal(newer)
      for (const tag of Object.values<string>({...newer})) expect(newerTags(tag, [current, tag])).to.deep.equal({})
    }
  })
})
