import {expect} from 'chai'
import {isDescribed, schemaVersionFor} from '../../../src/schema/release.js'

describe('the schema for a server', () => {
  for (const [version, schema, mayRefuse] of [
    ['7.4-17', '7.4', true],
    ['8.1.4', '8.4', true],
    ['9.0.10', '9.2', true],
    ['9.2.11', '9.2', true],
    ['9.2.33', '9.3', false],
    ['9.3.1', '9.3', false],
    ['11.0.1', '9.3', false],
  ] as const) {
    it(`${version} gets requests in the shape of ${schema}, which ${mayRefuse ? 'may refuse' : 'never refuses'} them`, () => {
      expect([schemaVersionFor(version), isDescribed(version)]).to.deep.equal([schema, mayRefuse])
    })
  }
})
