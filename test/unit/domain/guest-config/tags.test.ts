import {expect} from 'chai'
import {editTags, readTags} from '../../../../src/domain/guest-config/tags.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('tags', () => {
  it('tags are parsed from words and lists, without duplicates', () => {
    expect(expectOk(readTags(['prod,backup', 'prod', 'a;b c']))).to.deep.equal(['prod', 'backup', 'a', 'b', 'c'])
  })

  for (const bad of ['-prod', '.x', 'prod!', 'größe', 'a/b', '']) {
    it(`${JSON.stringify(bad)} is not a valid tag`, () => {
      const refused = expectErr(readTags([bad]))
      expect(refused.kind).to.equal('usage')
      expect(refused.hint).to.be.a('string')
    })
  }

  it('tags keep their order, without duplicates', () => {
    const now = ['web', 'prod', 'old']
    expect(editTags(now, {kind: 'add', tags: ['prod', 'new']})).to.deep.equal(['web', 'prod', 'old', 'new'])
    expect(editTags(now, {kind: 'remove', tags: ['old', 'never']})).to.deep.equal(['web', 'prod'])
    expect(editTags(now, {kind: 'set', tags: ['one']})).to.deep.equal(['one'])
    expect(editTags(now, {kind: 'rename', from: 'prod', to: 'live'})).to.deep.equal(['web', 'live', 'old'])
    expect(editTags(now, {kind: 'rename', from: 'old', to: 'web'})).to.deep.equal(['web', 'prod'])
    expect(editTags(now, {kind: 'rename', from: 'never', to: 'web'})).to.deep.equal(now)
  })

  it('tags match case-insensitively only without an exact match', () => {
    expect(editTags(['prod'], {kind: 'remove', tags: ['Prod']})).to.deep.equal([])
    expect(editTags(['prod', 'Prod'], {kind: 'remove', tags: ['Prod']})).to.deep.equal(['prod'])
  })
})
