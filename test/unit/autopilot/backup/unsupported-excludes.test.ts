import {expect} from 'chai'
import {unsupportedExclude} from '../../../../src/autopilot/backup/unsupported-excludes.js'

describe('unsupported exclude patterns', () => {
  const hintFor = (pattern: string) => unsupportedExclude(pattern, '/srv/app/compose.yaml', '/home/ann')?.hint

  it('an unsupported exclude pattern gets its right spelling', () => {
    expect(hintFor('./cache/*.tmp')).to.contain('"/srv/app/cache/*.tmp"')
    expect(hintFor('../films')).to.contain('"/srv/films"')
    expect(hintFor('~/films')).to.contain('"/home/ann/films"')
    expect(hintFor('!/srv/app/keep')).to.contain('Exceptions are not supported')
  })

  it('names and absolute paths are supported as exclude patterns', () => {
    for (const pattern of ['.cache', '..data', '~*', '*.!qB', 'data/cache', '/srv/app/cache']) {
      expect(hintFor(pattern), pattern).to.equal(undefined)
    }
  })
})
