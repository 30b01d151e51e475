import {expect} from 'chai'
import {nameTest} from '../../../../../src/autopilot/restore/browse/search.js'

describe('patterns for file names', () => {
  for (const [pattern, path, isMatch] of [
    ['landlord', '/srv/Letter to the Landlord.odt', true],
    ['letters', '/srv/letters/bank.odt', false],
    ['tax*2024*', '/srv/Tax return 2024.pdf', true],
    ['tax*2024', '/srv/Tax return 2024.pdf', false],
    ['return*', '/srv/Tax return 2024.pdf', false],
    ['img_00?.jpg', '/srv/IMG_007.JPG', true],
    ['Holiday [2024]', '/srv/Holiday [2024].mkv', true],
    ['a.c', '/srv/abc', false],
    ['(*', '/srv/(1).jpg', true],
    ['trip/2.jpg', '/srv/trip/2.jpg', true],
    ['./trip/', '/srv/trip', true],
    ['trip/*.jpg', '/srv/trip/2.jpg', true],
    ['trip/*.jpg', '/srv/other/2.jpg', false],
    ['café', '/srv/Cafe\u0301.txt', true],
  ] as const) {
    it(`${pattern} ${isMatch ? 'matches' : 'does not match'} ${path}`, () => {
      expect(nameTest(pattern)(path)).to.equal(isMatch)
    })
  }
})
