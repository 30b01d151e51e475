import {expect} from 'chai'
import {
  identifyImage,
  pullReferences,
  type InspectedImage,
} from '../../../../../src/autopilot/platforms/docker/image-identity.js'

const ID = `sha256:${'a'.repeat(64)}`
const DIGEST = `sha256:${'b'.repeat(64)}`
const containerd = {Id: ID, Descriptor: {digest: ID}}

describe('the identity of a Docker image', () => {
  const images: [string, InspectedImage, origin: string, digests: string[]][] = [
    [
      'a pulled image in the classic store',
      {Id: ID, RepoDigests: [`a@${DIGEST}`, `web@${DIGEST}`]},
      'registry',
      [`web@${DIGEST}`, `a@${DIGEST}`],
    ],
    ['a built image in the classic store', {Id: ID, RepoDigests: []}, 'local', []],
    [
      'a tagged image in the containerd store of Docker 27',
      {Id: ID, RepoDigests: [`web@${ID}`]},
      'unknown',
      [`web@${ID}`],
    ],
    [
      'an image whose tag has moved',
      {...containerd, RepoDigests: [`homelab-kept/web@${ID}`]},
      'unknown',
      [`web@${ID}`],
    ],
    [
      'an image that Docker says it pulled',
      {...containerd, Identity: {Pull: [{}], Build: [{}]}},
      'registry',
      [`web@${ID}`],
    ],
    ['an image that Docker says it built', {...containerd, Identity: {Build: [{}]}}, 'local', [`web@${ID}`]],
  ]
  for (const [title, image, origin, digests] of images) {
    it(`${title} has the origin "${origin}"`, () => {
      expect(identifyImage(image, 'web:1')).to.deep.equal({origin, digests})
    })
  }

  it('an image without digests is pulled by its repository and ID, never by its tag', () => {
    const references = (name: string) => pullReferences({id: ID, name, digests: []})
    expect(references('nas:5000/web:1')).to.deep.equal([`nas:5000/web@${ID}`])
    expect(references('nas:5000/web')).to.deep.equal([`nas:5000/web@${ID}`])
    expect(references(ID)).to.deep.equal([])
  })
})
