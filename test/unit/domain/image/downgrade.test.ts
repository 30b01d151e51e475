import {expect} from 'chai'
import {parseBuildTime, VERSION_LABEL, whyDowngrade} from '../../../../src/domain/image/downgrade.js'

/** Reads `NAME VERSION DATE`, with `-` for what the image lacks. */
function image(text: string, more: Record<string, string> = {}) {
  const [name = '', version = '-', date] = text.split(' ')
  return {name, labels: {...(version !== '-' && {[VERSION_LABEL]: version}), ...more}, builtAt: parseBuildTime(date)}
}

const DOWNGRADES = [
  ['a lower version', 'app 2.1.0 2026-05-01', 'app 2.0.9 2026-06-01', 'lower than the running 2.1.0'],
  ['a lower tag', 'app:2.1.0 v2.1.0', 'app:2.0.0 v2.0.0', 'lower'],
  ['a prerelease of the running version', 'app 2.1.0+a', 'app 2.1.0-rc.1+b', 'lower'],
  ['an old build', 'app:4.6.2 4.6.2 2023-12-01', 'app:14.3.9 14.3.9 2021-11-29', 'built on 2021-11-29'],
  ['an old build without labels', 'docker.io/library/app - 2026-01-01', 'app:latest - 2025-01-01', 'built on'],
  ['a lower version under the same tag, a year later', 'app 3.0 2025-01-01', 'app 2.9 2026-06-01', 'lower'],
] as const

const OTHERS = [
  ['a higher version', 'app 2.9.0', 'app 2.10.0'],
  ['a rebuild', 'app 2.1.0 2026-05-01', 'app 2.1.0 2026-06-01'],
  ['a build of less than a year before', 'app - 2026-01-01', 'app - 2025-01-02'],
  ['labels of different shapes', 'app 2024.10.1', 'app 3.0'],
  ['labels of different series', 'app 4521', 'app 16'],
  ['labels without a version', 'app main', 'app 1.0'],
  ["Ubuntu's label", 'app 24.04', 'app 22.04'],
  ['a label that is not the version of the tag', 'app:1.0.0 2.8.4', 'app:1.1.0 2.7.0'],
  ['a reproducible build', 'app - 2026-01-01', 'app - 1980-01-01T00:00:01Z'],
  ['leaving a stray tag', 'app:14.3.9 14.3.9 2021-11-29', 'app:5.1.2 5.1.2 2025-07-05'],
  ['the image of another publisher', 'elasticsearch:8.0 8.0', 'opensearch:2.0 2.0'],
] as const

describe('downgrades of images', () => {
  for (const [title, running, pulled, reason] of DOWNGRADES) {
    it(`${title} is one`, () => expect(whyDowngrade(image(pulled), image(running))).to.contain(reason))
  }

  for (const [title, running, pulled] of OTHERS) {
    it(`${title} is none`, () => expect(whyDowngrade(image(pulled), image(running))).to.equal(undefined))
  }

  it('the label of another base image is none', () => {
    const fedora = image('app 42', {'org.opencontainers.image.title': 'fedora'})
    const onCaddy = image('app 2.8.4', {'org.opencontainers.image.base.name': 'caddy:2.8.4'})
    expect([whyDowngrade(image('app 10'), fedora), whyDowngrade(image('app 1.0.0'), onCaddy)]).to.deep.equal([
      undefined,
      undefined,
    ])
  })
})
