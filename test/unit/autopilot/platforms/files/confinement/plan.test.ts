import {expect} from 'chai'
import {foldersToConfine} from '../../../../../../src/autopilot/platforms/files/confinement/plan.js'

const PROGRAMS = ['/etc', '/usr', '/root', '/usr/bin', '/opt/restic/bin']

describe('the folders in which the programs of a Docker service follow no links', () => {
  it("has a neighbor's mount in place of the roots inside it", () => {
    const folders = foldersToConfine(['/data/media', '/srv/player'], ['/data', '/srv/player/config'], PROGRAMS)
    expect(folders).to.have.members(['/data', '/srv/player'])
  })

  it('has only the writable mounts of a root that programs run from', () => {
    expect(foldersToConfine(['/opt', '/root'], ['/opt/app/data', '/root'], PROGRAMS)).to.deep.equal(['/opt/app/data'])
  })

  it('has a system folder only if a container can write to it', () => {
    expect(foldersToConfine(['/etc/ssl', '/etc/pihole'], ['/etc/pihole'], PROGRAMS)).to.deep.equal(['/etc/pihole'])
  })
})
