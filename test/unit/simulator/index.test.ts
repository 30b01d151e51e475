import {readFileSync} from 'node:fs'
import {expect} from 'chai'
import {startSimulator} from '../../../src/simulator/index.js'
import {replay} from '../../conformance/replay.mjs'
import {type Answer, type ApiWorld, openApiWorld} from '../../helpers/proxmox/api-world.js'

const VM = '/nodes/pve1/qemu/106'
const CONTAINER = '/nodes/pve1/lxc/201'
const TOKEN = 'automation@pve!homelab'

const recorded = (file: string): unknown => JSON.parse(readFileSync(`test/conformance/recordings/${file}`, 'utf8'))

describe('simulator: the round trip recorded on Proxmox VE 9.2', () => {
  it('returns the recorded values for storages, users, jobs, IP sets, interfaces, VMs and containers', async () => {
    const simulator = await startSimulator({fixture: 'recorded', pveVersion: '9.2', speed: 'instant'})
    try {
      const recording = recorded('single-node/round_trip.json')
      const results = await replay(recording, simulator.url, recorded('single-node-state.json'))
      const mismatches = results.flatMap(({index, step, problems}) =>
        problems.map((problem) => `#${index} ${step.name}: ${JSON.stringify(problem)}`),
      )
      expect(mismatches).to.deep.equal([])
    } finally {
      await simulator.stop()
    }
  })
})

for (const version of ['8.4', '9.2'] as const) {
  describe(`simulator ${version}: values that the server rewrites`, () => {
    let api: ApiWorld
    const get = (path: string): Promise<Answer> => api.call('GET', path)
    beforeEach(() => {
      api = openApiWorld('test/fixtures/odd-guests.json', {version, user: 'root@pam'})
    })
    afterEach(() => api.close())

    it('returns the content types of a storage in changing order, with the same digest', async () => {
      const [first, second] = [await get('/storage/nas'), await get('/storage/nas')]
      expect(second.content).not.to.equal(first.content)
      expect(second.content.split(',')).to.have.members(first.content.split(','))
      expect(second.digest).to.equal(first.digest)
    })

    it('removes a deleted storage from its pools', async () => {
      await api.call('POST', '/pools', {poolid: 'home'})
      await api.call('PUT', '/pools', {poolid: 'home', storage: 'nas'})
      await api.call('DELETE', '/storage/nas')
      await api.call('POST', '/storage', {storage: 'nas', type: 'dir', path: '/srv/nas'})
      expect((await get('/pools/home')).members).to.deep.equal([])
    })

    it('keeps no ACL entries for root@pam, a deleted role or a deleted storage', async () => {
      const before = await get('/access/acl')
      await api.call('POST', '/access/roles', {roleid: 'Reader', privs: 'VM.Audit'})
      await api.call('PUT', '/access/acl', {path: '/', users: 'root@pam', roles: 'PVEAuditor'})
      await api.call('PUT', '/access/acl', {path: '/', users: 'automation@pve', roles: 'Reader'})
      await api.call('PUT', '/access/acl', {path: '/storage/nas', users: 'automation@pve', roles: 'PVEAuditor'})
      await api.call('DELETE', '/access/roles/Reader')
      await api.call('DELETE', '/storage/nas')
      expect(await get('/access/acl')).to.deep.equal(before)
    })

    it('trims the comments of groups and pools, and removes empty ones', async () => {
      await api.call('POST', '/access/groups', {groupid: 'family', comment: ' a  b '})
      await api.call('POST', '/pools', {poolid: 'home', comment: 'old'})
      await api.call('PUT', '/pools', {poolid: 'home', comment: ''})
      expect((await get('/access/groups/family')).comment).to.equal('a  b')
      expect(await get('/pools')).to.deep.equal([{poolid: 'home'}])
    })

    it('stores a firewall alias without /32, and a security group in lower case', async () => {
      await api.call('POST', '/cluster/firewall/aliases', {name: 'MyHost', cidr: '10.1.0.5/32'})
      await api.call('POST', '/cluster/firewall/groups', {group: 'WebServer'})
      expect(await get('/cluster/firewall/aliases/myhost')).to.include({name: 'MyHost', cidr: '10.1.0.5'})
      expect((await get('/cluster/firewall/groups'))[0].group).to.equal('webserver')
    })

    it('clears the host bits of a network in an IP set', async () => {
      const path = '/cluster/firewall/ipset/home'
      await api.call('POST', '/cluster/firewall/ipset', {name: 'home'})
      for (const cidr of ['10.1.0.5/24', 'fd00:1::5/64']) await api.call('POST', path, {cidr})

      expect((await get(path)).map(({cidr}: Answer) => cidr)).to.have.members(['10.1.0.0/24', 'fd00:1::/64'])
    })

    it("lists raw lxc lines in a container's configuration, but not among its pending values", async () => {
      expect((await get(`${CONTAINER}/config`)).lxc).to.deep.include(['lxc.cap.drop', ''])
      expect((await get(`${CONTAINER}/pending`)).map(({key}: Answer) => key)).not.to.include('lxc')
    })

    it("ends a container's description with one line break, and removes an empty one", async () => {
      await api.call('PUT', `${CONTAINER}/config`, {description: 'notes\n\n'})
      expect((await get(`${CONTAINER}/config`)).description).to.equal('notes\n')
      await api.call('PUT', `${CONTAINER}/config`, {description: ''})
      expect(await get(`${CONTAINER}/config`)).not.to.have.property('description')
    })

    it("applies a VM's pending values when it is stopped", async () => {
      await api.call('PUT', `${VM}/config`, {cores: 3})
      await api.task('POST', `${VM}/status/stop`)
      expect((await api.call('GET', `${VM}/config`, {current: 1})).cores).to.equal(3)
    })

    it('lets a token add a random number generator, but not replace a USB device of the node', async () => {
      await api.call('PUT', `${VM}/config`, {rng0: '/dev/urandom'}, TOKEN)
      expect(await api.failure('PUT', '/nodes/pve1/qemu/100/config', {usb0: 'spice'}, TOKEN)).to.equal(
        "500 only root can set 'usb0' config for real devices",
      )
    })

    it('rounds LVM-thin volumes up to extents, and deletes a template that has a linked clone', async () => {
      await api.task('POST', '/nodes/pve1/qemu', {vmid: 300, scsi0: 'local-lvm:0.01'})
      expect((await get('/nodes/pve1/qemu/300/config')).scsi0).to.equal('local-lvm:vm-300-disk-0,size=10486K')
      await api.task('POST', '/nodes/pve1/qemu/300/template')
      await api.task('POST', '/nodes/pve1/qemu/300/clone', {newid: 301})
      expect(await api.task('DELETE', '/nodes/pve1/qemu/300')).to.equal('OK')
      expect((await get('/nodes/pve1/qemu/301/config')).scsi0).to.equal('local-lvm:vm-301-disk-0,size=12M')
      const [volume] = await api.call('GET', '/nodes/pve1/storage/local-lvm/content', {vmid: 301})
      expect(volume.ctime).to.be.a('string')
    })

    it("replaces all of a node's name servers, and closes gaps between them", async () => {
      await api.call('PUT', '/nodes/pve1/dns', {search: 'home.arpa', dns1: '10.0.0.1', dns2: '10.0.0.2'})
      await api.call('PUT', '/nodes/pve1/dns', {search: 'home.arpa', dns3: '10.0.0.3'})
      expect(await get('/nodes/pve1/dns')).to.deep.equal({search: 'home.arpa', dns1: '10.0.0.3'})
    })

    it('replaces deprecated cluster options, and returns u2f as an object', async () => {
      await api.call('PUT', '/cluster/options', {console: 'applet', migration_unsecure: 1, u2f: 'appid=x'})
      const options = await get('/cluster/options')
      expect(options).to.deep.include({console: 'html5', migration: {type: 'insecure'}, u2f: {appid: 'x'}})
      expect(options).not.to.have.property('migration_unsecure')
    })

    it('keeps the options of a metric server except its token, and refuses those of another type', async () => {
      const path = '/cluster/metrics/server/influx'
      const server = {type: 'influxdb', server: 'db.lan', port: 8086, bucket: 'pve', 'verify-certificate': 0}
      await api.call('POST', path, {...server, token: 'secret'})
      expect(await get(path)).to.deep.equal(server)
      expect(await api.failure('PUT', path, {server: 'db.lan', port: 8086, proto: 'tcp'})).to.equal(
        "500 unexpected property 'proto'",
      )
    })
  })
}
