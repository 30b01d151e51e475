import {expect} from 'chai'
import {chooseNames} from '../../../../../src/autopilot/platforms/docker/image-names.js'

const OLD = `sha256:${'a'.repeat(64)}`
const NEW = `sha256:${'b'.repeat(64)}`
const KEPT = 'web:homelab-kept-aaaaaaaaaaaa'

describe('the name of an old image', () => {
  type Row = [string, {name: string; oldName?: string}, Record<string, string>, Record<string, string>, string]
  const same = {name: 'web', oldName: 'web'}
  const edited = {name: 'web:1.33', oldName: 'web:1.32'}
  const rows: Row[] = [
    ['gets its own tag back', same, {web: NEW}, {}, 'web'],
    [
      'gets its tag back in another spelling',
      {name: 'web:latest', oldName: 'web'},
      {'web:latest': NEW},
      {},
      'web:latest',
    ],
    ['never gets the tag of another version', edited, {'web:1.33': NEW, 'web:1.32': OLD}, {}, 'web:1.32'],
    ['gets a kept name if its old one has moved', edited, {'web:1.33': NEW, 'web:1.32': NEW}, {}, KEPT],
    ['gets a kept name if its old one is unknown', {name: 'web'}, {web: NEW}, {}, KEPT],
    ['leaves a tag that another project uses', same, {web: NEW}, {'docker.io/library/web:latest': NEW}, KEPT],
    ['takes a tag whose other users run the old image too', same, {web: NEW}, {web: OLD}, 'web'],
    ['ignores the users of other tags', same, {web: NEW}, {'web:2': NEW}, 'web'],
    ['keeps a tag that has not moved', same, {web: OLD}, {web: NEW}, 'web'],
    ['takes a tag that the host lacks', same, {}, {}, 'web'],
    ['does not run under the digest of another', {name: `web@${NEW}`, oldName: `web@${NEW}`}, {}, {}, KEPT],
  ]
  for (const [title, {name, oldName}, tags, users, expected] of rows) {
    it(`an old image ${title}`, () => {
      const others = Object.entries(users).map(([imageName, image]) => ({imageName, image}))
      expect(chooseNames([{id: OLD, name, oldName}], new Map(Object.entries(tags)), others)).to.deep.equal([expected])
    })
  }

  it('two old images of one project do not share a tag', () => {
    const images = [OLD, NEW].map((id) => ({id, ...same}))
    expect(chooseNames(images, new Map([['web', NEW]]), [])).to.deep.equal([KEPT, 'web'])
  })
})
