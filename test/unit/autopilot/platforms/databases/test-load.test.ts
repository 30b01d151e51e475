import {expect} from 'chai'
import {officialImage} from '../../../../../src/autopilot/platforms/databases/test-load.js'

describe('the image for a dump that was made outside a container', () => {
  for (const [engine, version, image] of [
    ['postgresql', '15', 'postgres:15'],
    ['postgresql', '9.6', 'postgres:9.6'],
    ['postgresql', '15@sha256:0/evil', 'postgres:15'],
    ['postgresql', '--privileged', undefined],
    ['mysql', '10.11.6-MariaDB-0+deb12u1', 'mariadb:10.11'],
    ['mysql', '8.0.36-0ubuntu0.22.04.1', 'mysql:8.0'],
  ] as const) {
    it(`a dump of ${engine} ${version} is tested with ${image ?? 'no image'}`, () => {
      const found = officialImage({engine, contents: {tables: {}, settings: {version}}})
      expect(found.unwrapOr(undefined)).to.equal(image)
    })
  }
})
