import {expect} from 'chai'
import {pathsOfRemovedServices} from '../../../../../../src/autopilot/platforms/docker/backup/usage.js'

const mount = (service: string, path: string) => ({service, path, destination: '/data'})
const backup = (...mounts: ReturnType<typeof mount>[]) => ({components: [{name: '/', mounts}]})

describe('the paths of removed Compose services', () => {
  const web = mount('web', '/web')
  const cache = mount('cache', '/cache')

  it('a path leaves with its only service, even if the last backup already lacked it', () => {
    expect(pathsOfRemovedServices([backup(web), backup(web, cache)], ['web'], [web])).to.deep.equal(['/cache'])
  })

  it('a path that a remaining service used last does not count as removed', () => {
    const shared = mount('web', '/cache')
    expect(pathsOfRemovedServices([backup(cache, shared)], ['web'], [])).to.deep.equal([])
    expect(pathsOfRemovedServices([backup(shared), backup(cache)], ['web'], [])).to.deep.equal([])
  })

  it('the path of a service that was renamed and got a new volume does not count as removed', () => {
    expect(pathsOfRemovedServices([backup(cache)], ['web'], [web])).to.deep.equal([])
  })
})
