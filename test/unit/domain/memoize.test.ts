import {expect} from 'chai'
import {memoize} from '../../../src/domain/memoize.js'

describe('memoize', () => {
  it('computes one result per argument, until the limit is exceeded', () => {
    const listOf = memoize((name: string) => [name], 2)
    const first = listOf('a')
    expect(listOf('b')).to.deep.equal(['b'])
    expect(listOf('a')).to.equal(first)
    listOf('c')
    expect(listOf('a')).not.to.equal(first)
  })
})
