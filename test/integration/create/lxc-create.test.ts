import {expect} from 'chai'
import {CONTAINERS} from '../../../src/services/create/container.js'
import {planGuests} from '../../../src/services/create/create.js'
import type {ContainerCreateRequest} from '../../../src/services/create/request.js'
import type {SimulatorOptions} from '../../../src/simulator/start-simulator.js'
import {startCluster, type TestCluster, pveFor} from '../../helpers/proxmox/cluster.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'
import {expectOk} from '../../helpers/result.js'

const DEBIAN = 'local:vztmpl/debian-12-standard_12.7-1_amd64.tar.zst'
const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGJ4Yq1Zb0m0o1y4m1r1cQ9t8o7sXv1i6b8Qk2s6v9aN me@laptop'
const ON_LVM = ['--storage', 'local-lvm']

const REQUEST: Omit<ContainerCreateRequest, 'name'> = {
  source: {kind: 'appliance', name: 'debian-12'},
  fetch: {download: false},
  setup: {mounts: [], net: new Map(), nets: [], features: [], options: {}},
  layers: {requested: {storage: 'local-lvm'}, nodeDefaults: {}, defaults: {}},
  waitFor: [],
  start: false,
  removeOnFailure: false,
  rootLogin: false,
}

for (const pveVersion of RELEASES) {
  describe(`lxc create on ${pveVersion}`, () => {
    let cluster: TestCluster

    const start = async (options: SimulatorOptions = {}) => {
      cluster = await startCluster({pveVersion, ...options})
    }

    afterEach(() => cluster.stop())

    const create = async (...argv: string[]) => {
      const {json, exitCode} = await cluster.run(['proxmox', 'lxc', 'create', ...argv, '--json'])
      return {exitCode, result: json()}
    }

    const configOf = async (name: string) => {
      const shown = await cluster.run(['proxmox', 'lxc', 'show', name, '--json'])
      return shown.json().config
    }

    const writes = () => cluster.requests.filter(({method}) => method !== 'GET')

    it('creates an unprivileged container with a network from the newest matching template', async () => {
      await start()
      const {exitCode, result} = await create('web', 'debian-12', ...ON_LVM, '--start')
      expect(exitCode).to.equal(0)
      expect(result).to.deep.include({
        name: 'web',
        type: 'lxc',
        status: 'running',
        source: {kind: 'appliance', volume: DEBIAN},
      })
      expect(result.task.outcome).to.equal('ok')
      expect(result.placement.reason).to.be.a('string')
      const config = await configOf('web')
      expect(config).to.include({hostname: 'web', unprivileged: true, features: 'nesting=1', memory: 512})
      expect(config.net0).to.match(/^name=eth0,bridge=vmbr0,hwaddr=[\dA-F:]+,ip=dhcp,type=veth$/)
      expect(config.rootfs).to.match(/^local-lvm:vm-\d+-disk-0,size=8G$/)
    })

    it('lxc create applies the given settings', async () => {
      await start()
      const {exitCode} = await create(
        ...['files', DEBIAN, '--node', 'pve1', '--vmid', '555', '--cores', '2', '--memory', '2GiB', '--swap', '0'],
        ...['--rootfs', 'local-lvm:16GiB', '--mount', 'nas:20GiB,mp=/srv/files,backup', '--tag', 'infra', '--tag', 'x'],
        ...['--ip', '192.0.2.53/24', '--gateway', '192.0.2.1', '--vlan', '20', '--dns', '192.0.2.1,192.0.2.2'],
        ...['--search', 'lab.example', '--no-nesting', '--on-boot', '--protection', '--startup', 'order=2'],
        ...['--description', 'all of it', '--pool', 'lab'],
      )
      expect(exitCode).to.equal(0)
      const config = await configOf('555')
      expect(config).to.include({
        hostname: 'files',
        cores: 2,
        memory: 2048,
        swap: 0,
        nameserver: '192.0.2.1 192.0.2.2',
        searchdomain: 'lab.example',
        onboot: true,
        protection: true,
        startup: 'order=2',
        tags: 'infra;x',
      })
      expect(config).not.to.have.property('features')
      expect(config.net0).to.match(/bridge=vmbr0,gw=192\.0\.2\.1,hwaddr=[\dA-F:]+,ip=192\.0\.2\.53\/24,tag=20/)
      expect(config.mp0).to.match(/^nas:555\/vm-555-disk-\d\.raw,mp=\/srv\/files,backup=1,size=20G$/)
    })

    it('gives root a password and keys, and shows neither', async () => {
      await start()
      const argv = ['proxmox', 'lxc', 'create', 'web', 'debian-12', ...ON_LVM, '--password-stdin', '--debug', '--json']
      const {exitCode, stderr, stdout} = await cluster.run(argv, {stdin: 'correct horse\n'})
      expect(exitCode).to.equal(0)
      expect(`${stdout}${stderr}`).not.to.contain('correct horse')
      const short = await cluster.run(argv, {stdin: 'four'})
      expect(short.exitCode).to.equal(2)
      const keys = await cluster.run(
        ['proxmox', 'lxc', 'create', 'keyed', 'debian-12', ...ON_LVM, '--ssh-key', '-', '--json'],
        {stdin: `${KEY}\n`},
      )
      expect(keys.exitCode).to.equal(0)
    })

    it('a dry run of lxc create sends no write request', async () => {
      await start()
      const {exitCode, result} = await create('web', 'debian-12', ...ON_LVM, '--start', '--dry-run')
      expect(exitCode).to.equal(0)
      expect(result).to.deep.include({dryRun: true, name: 'web', steps: [`create from ${DEBIAN}`, 'start']})
      expect(result.parameters).to.include({unprivileged: true, hostname: 'web', rootfs: 'local-lvm:8'})
      expect(writes()).to.deep.equal([])
    })

    it('lxc create chooses the node that has the template', async () => {
      await start()
      const file = `nodes/pve2/storage/local/content/${DEBIAN.replace('/', '%2F')}`
      const removed = await cluster.run(['proxmox', 'api', 'delete', file, '--json'])
      expect(removed.exitCode).to.equal(0)
      const {result} = await create('web', 'debian-12', ...ON_LVM)
      expect(result.node).not.to.equal('pve2')
      expect(result.placement.rejected).to.deep.include({
        node: 'pve2',
        reason: 'the container template is not on a storage of this node',
      })
      const named = await create('web2', 'debian-12', ...ON_LVM, '--node', 'pve2', '--no-download')
      expect(named.exitCode).to.equal(5)
      const fetched = await create('web2', 'debian-12', ...ON_LVM, '--node', 'pve2')
      expect(fetched.result.node).to.equal('pve2')
      expect(fetched.result.steps[0].step).to.equal('fetch')
    })

    it('fetches a template of the catalog when asked to', async () => {
      await start()
      const refused = await create('web', 'alpine-3.20', ...ON_LVM, '--no-download')
      expect(refused.exitCode).to.equal(5)
      expect(refused.result.error.hint).to.contain('--download')
      expect(writes()).to.deep.equal([])
      const {exitCode, result} = await create('web', 'alpine-3.20', ...ON_LVM, '--download')
      expect(exitCode).to.equal(0)
      expect(result.steps).to.have.length(1)
      expect(result.steps[0].step).to.equal('fetch')
      expect(result.source.volume).to.match(/^local:vztmpl\/alpine-3\.20-default_/)
    })

    const refusals: readonly (readonly [string, number, string, string[]])[] = [
      ['no source', 2, 'no template given', ['web']],
      ['an unknown storage', 5, 'storage "nope" not found', ['web', 'debian-12', '--storage', 'nope']],
      ['a storage without container disks', 8, 'does not allow', ['web', 'debian-12', '--storage', 'local']],
      ['an unknown node', 5, 'node "pve9" not found', ['web', 'debian-12', ...ON_LVM, '--node', 'pve9']],
      ['a node above the ceiling', 8, 'left below 1%', ['web', 'debian-12', ...ON_LVM, '--memory-ceiling', '1']],
      ['a taken VMID', 6, 'VMID 100 is taken', ['web', 'debian-12', ...ON_LVM, '--vmid', '100']],
      ['a bad name', 2, 'web_1', ['web_1', 'debian-12', ...ON_LVM]],
      ['a VM template', 5, 'container template "ubuntu-22.04-x" not found', ['web', 'ubuntu-22.04-x', ...ON_LVM]],
      ['a container as source', 5, 'is a container, not a container template file', ['web', 'dns', ...ON_LVM]],
      ['a mount without a path', 2, 'has no mount path', ['web', 'debian-12', ...ON_LVM, '--mount', 'nas:8']],
      ['a gateway alone', 2, 'needs a static address', ['web', 'debian-12', ...ON_LVM, '--gateway', '192.0.2.1']],
    ]
    it('refuses before anything is sent, and says why', async () => {
      await start()
      for (const [what, code, message, argv] of refusals) {
        const {exitCode, result} = await create(...argv)
        expect(exitCode, what).to.equal(code)
        expect(result.error.message, what).to.contain(message)
      }

      const {result} = await create('web', 'nosuch', ...ON_LVM)
      expect(result.error.hint).to.contain('homelab proxmox template files')
      expect(writes()).to.deep.equal([])
    })

    it('concurrent container creations each get their own VMID', async () => {
      await start()
      const made = await Promise.all(
        Array.from({length: 8}, (_, index) =>
          planGuests(pveFor(cluster), CONTAINERS, [{request: {...REQUEST, name: `ct-${index}`}}]).andThen(([plan]) =>
            plan!.apply({deadline: Number.POSITIVE_INFINITY}),
          ),
        ),
      )
      expect(new Set(made.map((creation) => expectOk(creation).vmid)).size).to.equal(8)
    })

    for (const moment of ['before', 'after'] as const) {
      it(`creates one container if the response is lost ${moment} acting`, async () => {
        await start()
        let lost = 0
        cluster.intercept = ({method, path}) =>
          method === 'POST' && path.endsWith('/lxc') && lost++ === 0 ? {drop: moment} : undefined
        const {exitCode, result} = await create('web', 'debian-12', ...ON_LVM)
        expect(exitCode).to.equal(0)
        const listed = await cluster.run(['proxmox', 'lxc', 'list', '-l', 'name=web', '--json'])
        expect(listed.json().map(({vmid}: {vmid: number}) => vmid)).to.deep.equal([result.vmid])
      })
    }

    it('removes a container that does not start, when asked to', async () => {
      await start()
      await cluster.simulator.faults.add({kind: 'task-fail', type: 'vzstart', text: 'startup for container failed'})
      const {exitCode, result} = await create('web', 'debian-12', ...ON_LVM, '--start', '--rm-on-failure')
      expect(exitCode).to.equal(11)
      expect(result.error.message).to.contain('was removed because')
      const listed = await cluster.run(['proxmox', 'lxc', 'list', '-l', 'name=web', '--json'])
      expect(listed.json()).to.deep.equal([])
    })

    it('creates containers from OCI images on releases that support them', async () => {
      await start()
      const image = ['web', '--oci', 'docker.io/library/nginx:1.27', ...ON_LVM]
      if (pveVersion === '8.4') {
        const {exitCode, result} = await create(...image)
        expect(exitCode).to.equal(8)
        expect(result.error.message).to.contain('requires Proxmox VE 9.1')
        expect(writes()).to.deep.equal([])
        return
      }

      const unknownTag = await create('web', '--oci', 'docker.io/library/nginx:0.1', ...ON_LVM)
      expect(unknownTag.exitCode).to.equal(5)
      expect(unknownTag.result.error.details.tags).to.include('1.27')
      const {exitCode, result} = await create(...image)
      expect(exitCode).to.equal(0)
      expect(result.source).to.deep.equal({
        kind: 'oci',
        volume: 'local:vztmpl/nginx_1.27.tar',
        reference: 'docker.io/library/nginx:1.27',
      })
      // The file is there by now.
      const second = (await create('web2', '--node', result.node, '--ip6', 'auto', ...image.slice(1))).result
      expect(second).not.to.have.property('steps')
      const [reused, slaac] = second.warnings
      expect(slaac).to.contain('cannot start with ip6=auto')
      expect(reused).to.contain('add --pull')
    })
  })
}
