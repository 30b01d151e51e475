import {expect} from 'chai'
import {compact} from '../../../src/domain/compact.js'

describe('compact', () => {
  it('drops undefined and false, and keeps other falsy values', () => {
    expect(compact([undefined, 0, false, '', null, 'a'])).to.deep.equal([0, '', null, 'a'])
  })
})
