import {expect} from 'chai'
import {differingVariables, mergeVariables, variableNames} from '../../../../src/domain/guest-config/variables.js'

describe('container variables', () => {
  it('merges variables by name, and keeps their order', () => {
    expect(mergeVariables('A=1\0B=x=y, z\0C=3', 'D=\0A=2\0A=4', ['C'])).to.equal('A=4\0B=x=y, z\0D=')
    expect(mergeVariables(undefined, 'A=1')).to.equal('A=1')
    expect(mergeVariables('A=1', undefined, ['A'])).to.equal('')
  })

  it('names variables without their values', () => {
    expect(variableNames('A=b=c\0D=')).to.deep.equal(['A', 'D'])
    expect(differingVariables('A=1\0B=2\0C=', 'B=2\0A=0\0D=4')).to.deep.equal(['A', 'C'])
  })
})
