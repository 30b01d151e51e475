import {expect} from 'chai'
import type {Receipt} from '../../../../src/autopilot/core/state/catalog-records.js'
import {NO_CLUSTER, type ClusterMap} from '../../../../src/autopilot/restore/survival/cluster-map.js'
import {BypassFinder} from '../../../../src/autopilot/restore/bundle/compromise/reach.js'
import {Locations} from '../../../../src/autopilot/restore/survival/locations.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {JobLab, serviceNamed} from '../../../helpers/autopilot/job-lab.js'

interface Setup {
  readonly other?: string
  readonly sshHost?: string
  readonly cluster?: Partial<ClusterMap>
}

async function bypassOf(repository: string, {cluster, other, sshHost}: Setup = {}): Promise<string | undefined> {
  const lab = await JobLab.create()
  const copy = (name: string, address: string) => ({
    name,
    prune: false,
    backup: {...lab.settings.backup, repository: address},
  })
  lab.configure({
    services: [serviceNamed('db', {type: 'generic', ...(sshHost !== undefined && {host: {destination: sshHost}})})],
    copies: [{...copy('vault', repository), isImmutable: true}, ...(other === undefined ? [] : [copy('other', other)])],
  })
  const reach = await BypassFinder.read(lab.autopilot, new Locations(lab.autopilot, {...NO_CLUSTER, ...cluster}))
  return reach.bypass(lab.target('db@vault'), {id: 'abc'} as Receipt)?.reason
}

describe('the search for other logins to an immutable destination', () => {
  const NAS = 'rest:https://me:secret@nas.lan:8000/lab'
  const CLOUD = 's3:https://s3.example.org/lab/restic'

  it('accepts a server that nothing else reaches, and another bucket in the same cloud', async () => {
    expect(await bypassOf(NAS, {sshHost: 'root@attic', other: CLOUD})).to.equal(undefined)
    expect(await bypassOf(CLOUD, {other: 's3:s3.example.org/photos'})).to.equal(undefined)
  })

  it('finds an SSH login or another destination on the same server or in the same bucket', async () => {
    expect(await bypassOf(NAS, {sshHost: 'root@NAS'})).to.contain('SSH login for the service db')
    expect(await bypassOf(NAS, {other: 'sftp:backup@nas.lan:/srv'})).to.contain('login for the destination other')
    expect(await bypassOf(CLOUD, {other: 's3:s3.example.org/lab/second'})).to.contain('login for the destination other')
  })

  it('finds a server that runs on a node or in a guest', async () => {
    const guest = {name: 'rest', node: 'pve1'} as Guest
    const cluster = {
      nodes: ['pve1'],
      guests: [guest],
      configs: new Map([[guest, {storages: [], addresses: ['10.0.0.9']}]]),
    }
    for (const host of ['pve1.lan', 'rest.lan', '10.0.0.9'])
      expect(await bypassOf(`rest:http://${host}:8000/`, {cluster}), host).to.contain('node or guest')
  })
})
