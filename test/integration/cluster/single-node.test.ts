import {expect} from 'chai'
import type {Fixture} from '../../../src/simulator/fixtures/fixture.js'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

const GIB = 1024 ** 3
/** Cluster terms, which do not apply to a single node. */
const OF_CLUSTERS = /cluster|quorum|quorate|vote/i

const solo: Fixture = {
  nodes: [{node: 'solo', nodeid: 0, ip: '127.0.0.1', cores: 8, memoryBytes: 32 * GIB}],
  users: [{userid: 'automation@pve'}, {userid: 'watcher@pve'}],
  tokens: [
    {tokenid: 'automation@pve!homelab', secret: 'aaaaaaaa-0000-4000-8000-000000000001', privsep: 0},
    {tokenid: 'watcher@pve!node', secret: 'aaaaaaaa-0000-4000-8000-000000000009', privsep: 0},
  ],
  acl: [
    {path: '/', type: 'user', ugid: 'automation@pve', roleid: 'Administrator'},
    {path: '/nodes/solo', type: 'user', ugid: 'watcher@pve', roleid: 'PVEAuditor'},
  ],
  storages: [
    {storage: 'local', type: 'dir', path: '/var/lib/vz', content: ['iso', 'backup'], totalBytes: 94 * GIB},
    {
      storage: 'local-lvm',
      type: 'lvmthin',
      content: ['images', 'rootdir'],
      totalBytes: 800 * GIB,
      options: {thinpool: 'data', vgname: 'pve'},
    },
  ],
  volumes: [{node: 'solo', volid: 'local:iso/debian.iso', content: 'iso', format: 'iso', size: 600_000_000}],
  guests: [
    {
      vmid: 100,
      type: 'qemu',
      node: 'solo',
      running: true,
      shutdownSeconds: 1,
      config: {name: 'db', memory: '2048', cores: 2, scsi0: 'local-lvm:vm-100-disk-0,size=8G'},
    },
    {
      vmid: 200,
      type: 'lxc',
      node: 'solo',
      running: true,
      config: {
        hostname: 'dns',
        arch: 'amd64',
        memory: 512,
        ostype: 'debian',
        rootfs: 'local-lvm:vm-200-disk-0,size=4G',
      },
    },
  ],
}

for (const pveVersion of RELEASES) {
  describe(`a standalone node, Proxmox VE ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion, fixture: solo}})
    const writes = () =>
      homelab.cluster.requests
        .filter(({method}) => method !== 'GET')
        .map((request) => `${request.method} ${request.path}`)

    /** The same for people and for programs; gives what the latter get. */
    const reported = async (line: string) => {
      const shown = await homelab.run(line)
      expect(shown.stderr, 'stderr').to.equal('')
      return {shown: shown.stdout, result: await homelab.json(line)}
    }

    it('a standalone node is not a cluster, and has no votes', async () => {
      const {result, shown} = await reported('cluster status')
      expect(shown.split('\n')[0]).to.equal('single server, no cluster')
      expect(shown.split('\n').slice(1).join('\n')).to.not.match(OF_CLUSTERS)
      expect(result).to.include({standalone: true}).and.to.not.have.any.keys('name', 'votes', 'ha', 'ceph')
      expect(result.remarks).to.deep.equal([])
      expect(result.nodes).to.have.length(1)
      expect(result.nodes[0]).to.include({node: 'solo', status: 'online'}).and.to.not.have.any.keys('votes')
    })

    it('a standalone node shows its resources, log and options', async () => {
      const {result} = await reported('cluster resources')
      expect(result.map(({id}: {id: string}) => id)).to.deep.equal([
        'qemu/100',
        'lxc/200',
        'node/solo',
        'storage/solo/local',
        'storage/solo/local-lvm',
      ])
      const log = await homelab.json('cluster log')
      expect(log).to.deep.equal([])
      const options = await reported('cluster options')
      expect(options.shown).to.match(/^mac_prefix +BC:24:11$/m)
      expect(options.result).to.include({mac_prefix: 'BC:24:11'})
    })

    for (const verb of ['show', 'services', 'syslog', 'certificates', 'time', 'subscription']) {
      it(`needs no name for node ${verb}`, async () => {
        const unnamed = await reported(`node ${verb}`)
        const named = await reported(`node ${verb} solo`)
        expect(unnamed.result).to.have.deep.property(
          Array.isArray(named.result) ? 'length' : 'node',
          Array.isArray(named.result) ? named.result.length : 'solo',
        )
        if (verb !== 'services') expect(unnamed.shown).to.not.match(OF_CLUSTERS)

        const unknown = await homelab.json(`node ${verb} pve9`, {exitCode: 5})
        expect(unknown.error.code).to.equal('not-found')
      })
    }

    it('lists nodes, their figures, disks and updates', async () => {
      expect((await reported('node list')).result).to.have.length(1)
      const {result} = await reported('node stats')
      expect(result.results[0]).to.include({target: 'solo', ok: true})
      expect((await reported('node stats solo --history')).shown).to.not.match(OF_CLUSTERS)
      expect((await reported('node disk list')).result[0]).to.include({node: 'solo'})
      const updates = await homelab.json('node updates --refresh')
      expect(updates).to.deep.equal([])
    })

    it('detecting a standalone node needs no extra privileges', async () => {
      const shown = await homelab.json('node show', {
        env: {HOMELAB_TOKEN_ID: 'watcher@pve!node', HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000009'},
      })
      expect(shown.node).to.equal('solo')
    })

    it('a standalone node does not report corosync as missing', async () => {
      expect(await homelab.json('node services --down')).to.deep.equal([])
    })

    it('placement explains the only node', async () => {
      const {result, shown} = await reported('placement explain db')
      expect(shown)
        .to.contain('db (VM 100): already on the best node, solo (the only node)')
        .and.to.not.match(OF_CLUSTERS)
      expect(result).to.include({node: 'solo', reason: 'the only node'})
      const file = homelab.folder.write(
        'web.yaml',
        'name: web\niso: local:iso/debian.iso\nmemory: 4096\nstorage: local-lvm\ndisks: [8G]\n',
      )
      const fresh = await homelab.json(`placement explain -f ${file}`)
      expect(fresh[0]?.node).to.equal('solo')
    })

    const refusals: readonly (readonly [string, string])[] = [
      ['cannot move guests: solo is the only node', 'node drain --yes'],
      ['cannot move guests: solo is the only node', 'node drain solo --dry-run'],
      ['cannot move guests: solo is the only node', 'node drain --blocked shutdown --yes'],
      ['cannot move db (VM 100): solo is the only node', 'vm migrate db --to auto'],
      ['cannot move dns (container 200): solo is the only node', 'lxc migrate dns --to auto --restart'],
      ['guests are running on solo: db (VM 100), dns (container 200)', 'node reboot --yes'],
      ['guests are running on solo: db (VM 100), dns (container 200)', 'node shutdown --yes'],
      ['solo is the only node: HA cannot move its guests', 'node maintenance on'],
      ['solo is the only node: HA cannot', 'node maintenance off solo --dry-run'],
    ]
    for (const [message, line] of refusals) {
      it(`refuses ${line}, and says why`, async () => {
        const {json, stdout} = await homelab.run(`${line} --json`, {exitCode: 8})
        expect(json().error.code).to.equal('refused')
        expect(json().error.message).to.contain(message)
        expect(stdout).to.not.match(OF_CLUSTERS)
        const shown = await homelab.run(line, {exitCode: 8})
        expect(shown.stdout).to.equal('')
        expect(shown.stderr).to.contain(`error: ${message}`)
        expect(writes()).to.deep.equal([])
      })
    }

    it('guests on a standalone node cannot migrate', async () => {
      const same = await homelab.json('vm migrate db --to solo')
      expect(same.changed).to.equal(false)
      const elsewhere = await homelab.json('lxc migrate dns --to pve9 --restart', {exitCode: 5})
      expect(elsewhere.error.hint).to.equal('Nodes: solo')
      expect(writes()).to.deep.equal([])
    })

    it('a standalone node can be woken, rebooted after its guests stop, and shut down', async () => {
      const awake = await homelab.json('node wake')
      expect(awake.state).to.equal('online')
      for (const noun of ['vm', 'lxc']) await homelab.run(`${noun} shutdown --all --yes`)

      homelab.cluster.requests.length = 0
      const quick = '--yes --poll-interval 20ms --timeout 20s'
      const rebooted = await homelab.json(`node reboot ${quick}`)
      expect(rebooted).to.include({node: 'solo', state: 'back', changed: true})
      const off = await homelab.json(`node shutdown ${quick}`)
      expect(off).to.include({node: 'solo', state: 'off', changed: true})
      expect(writes()).to.deep.equal(['POST /nodes/solo/status', 'POST /nodes/solo/status'])
      const gone = await homelab.json('node wake', {exitCode: 3})
      expect(gone.error.code).to.equal('unreachable')
    })
  })
}

describe('nodes in a cluster', () => {
  const homelab = useHomelab()

  it('node commands need a node name in a cluster', async () => {
    for (const verb of ['show', 'drain', 'reboot']) {
      const {error} = await homelab.json(`node ${verb}`, {exitCode: 2})
      expect(error.code).to.equal('usage')
      expect(error).to.include({message: 'missing NODE', hint: 'Use one of: pve1, pve2, pve3'})
    }
  })
})
