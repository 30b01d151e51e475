import {expect} from 'chai'
import {pinnedImages} from '../../../../../../src/autopilot/platforms/docker/updates/pull.js'

describe('pinned images', () => {
  it('an image is pinned if its tag has a version, a date or a commit ID', () => {
    const pinned = ['server:2026.5.2', 'hub.lan:5000/app:v1.2-alpine', 'minio:RELEASE.2025-04-22', 'app:sha-3fa9c1e']
    const moving = ['app', 'app:latest', 'postgres:16-alpine', '127.0.0.1:5000/app', 'hub.lan:5000/app1.2:release']
    const pulled = new Map([...pinned, ...moving].map((name) => [name, 'sha256:1']))
    expect(pinnedImages(pulled).map(({name}) => name)).to.deep.equal(pinned)
  })
})
