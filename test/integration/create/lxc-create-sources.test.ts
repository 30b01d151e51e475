import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

const DEBIAN = 'local:vztmpl/debian-12-standard_12.7-1_amd64.tar.zst'
const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGJ4Yq1Zb0m0o1y4m1r1cQ9t8o7sXv1i6b8Qk2s6v9aN me@laptop'
const ON_LVM = '--storage local-lvm'

for (const pveVersion of RELEASES) {
  describe(`lxc create: several, files, classes and templates on ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})

    const configOf = async (name: string) => (await homelab.json(`lxc show ${name}`)).config
    const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET')
    /** A container on shared storage that is a template. */
    const makeTemplate = async (name: string, flags = '') => {
      const made = await homelab.json(`lxc create ${name} debian-12 --node pve1 --storage nas ${flags}`)
      await homelab.json(`lxc template ${name} --yes`)
      homelab.cluster.requests.length = 0
      return made.vmid as number
    }

    it('creates several numbered containers, and places each after the previous ones', async () => {
      const result = await homelab.json(
        `lxc create work debian-12 ${ON_LVM} --memory 20GiB --count 3 --start --wait-for running`,
      )
      expect(result.summary).to.deep.equal({ok: 3, failed: 0})
      expect(result.results.map(({target}: {target: string}) => target)).to.deep.equal(['work-1', 'work-2', 'work-3'])
      const made = result.results as {node: string; vmid: number; status: string; steps: {step: string}[]}[]
      expect(new Set(made.map(({node}) => node)).size).to.be.greaterThan(1)
      expect(new Set(made.map(({vmid}) => vmid)).size).to.equal(3)
      for (const {status, steps} of made) {
        expect(status).to.equal('running')
        expect(steps.map(({step}) => step)).to.deep.equal(['start', 'wait'])
      }
    })

    it('creates no container if one of several lacks space, a name or a VMID', async () => {
      const room = await homelab.json(`lxc create work debian-12 ${ON_LVM} --memory-ceiling 9 --count 9`, {exitCode: 8})
      expect(room.error.message).to.match(/^only \d of 9 guests can be placed: /)
      await homelab.json(`lxc create dns debian-12 ${ON_LVM} --count 2`)
      homelab.cluster.requests.length = 0
      const name = await homelab.json(`lxc create dns debian-12 ${ON_LVM} --count 3`, {exitCode: 6})
      expect(name.error.message).to.match(/dns-1 \(container \d+\) on pve\d/)
      await homelab.json(`lxc create other debian-12 ${ON_LVM} --count 3 --vmid 99`, {exitCode: 2})
      const taken = await homelab.json(`lxc create other debian-12 ${ON_LVM} --count 3 --vmid 199`, {exitCode: 6})
      expect(taken.error.message).to.contain('VMID 200 is taken')
      const address = await homelab.json(`lxc create other debian-12 ${ON_LVM} --count 2 --ip 192.0.2.254/24`, {
        exitCode: 2,
      })
      expect(address.error.message).to.contain('broadcast address')
      expect(writes()).to.deep.equal([])
    })

    it('fetches a template once for several on a node', async () => {
      const result = await homelab.json(`lxc create a alpine-3.20 ${ON_LVM} --download --node pve3 --count 3`)
      expect(
        homelab.cluster.requests.filter(({path, method}) => method === 'POST' && path.endsWith('/aplinfo')),
      ).to.have.length(1)
      for (const {steps} of result.results) expect(steps[0].step).to.equal('fetch')
    })

    it("downloads the template for the node's architecture", async () => {
      const {stdout} = await homelab.run(`lxc create a debian-13 ${ON_LVM} --download --node pve3 --json`)
      expect(stdout).to.contain('debian-13-standard_13.6-1_amd64').and.not.to.contain('arm64')
    })

    it('reads a guest file, and flags override it', async () => {
      homelab.folder.write(
        'dns.yaml',
        [
          'name: dns1',
          'template: debian-12',
          'storage: local-lvm',
          'cores: 2',
          'memory: 1024',
          'swap: 0',
          'diskSize: 4',
          'mounts: local-lvm:1GiB,mp=/data',
          'nets: [name=wan,bridge=vmbr0,ip=dhcp]',
          'dns: [192.0.2.1, 192.0.2.2]',
          'searchDomain: lab.example',
          'timezone: Europe/Berlin',
          'startup: 2,up=30',
          'onBoot: true',
          'tags: [infra]',
          `sshKeys: ${KEY}`,
          'start: true',
        ].join('\n'),
      )
      // The NIC of the file is one in full: it would be a guess which of the two is meant.
      const result = await homelab.json('lxc create -f dns.yaml --memory 2GiB --ip 192.0.2.53/24', {exitCode: 2})
      expect(result.error.message).to.contain('describe the same NIC')
      const made = await homelab.json(
        'lxc create -f dns.yaml --memory 2GiB --net ip=192.0.2.53/24,gw=192.0.2.1 --no-on-boot',
      )
      expect(made).to.include({name: 'dns1', status: 'running'})
      const config = await configOf('dns1')
      expect(config).to.include({
        cores: 2,
        memory: 2048,
        swap: 0,
        nameserver: '192.0.2.1 192.0.2.2',
        searchdomain: 'lab.example',
        timezone: 'Europe/Berlin',
        startup: 'order=2,up=30',
        tags: 'infra',
      })
      expect(config.rootfs).to.contain('size=4G')
      expect(config.mp0).to.contain('mp=/data').and.to.contain('size=1G')
      expect(config.net0).to.match(/^name=eth0,bridge=vmbr0,gw=192\.0\.2\.1,.*ip=192\.0\.2\.53\/24/)
      expect(config.onboot ?? false).to.equal(false)

      homelab.folder.write('bad.yaml', 'name: web\ntemplate: debian-12\nmemroy: 1024\nswap: lots\n')
      const bad = await homelab.json('lxc create -f bad.yaml', {exitCode: 2})
      expect(bad.error.message).to.contain('memroy: is not a known key')
      expect(JSON.stringify(bad.error)).to.contain('swap')
    })

    it('accepts a machine class for containers, but not one for VMs', async () => {
      // A container template named ubuntu-22.04 could be downloaded.
      await homelab.run('vm config set ubuntu-22.04 name=golden')
      homelab.folder.write(
        'config.yaml',
        [
          'machineClasses:',
          '  small: {template: debian-12-standard, cores: 1, memory: 256, storage: local-lvm, node: pve3, tags: [k8s]}',
          '  cloud: {image: "https://example.com/a.qcow2", cores: 1}',
          '  vms: {template: golden, storage: local-lvm}',
          '',
        ].join('\n'),
      )
      const made = await homelab.json('lxc create web --class small --cores 2')
      expect(made.placement).to.include({node: 'pve3', reason: 'the machine class "small" is bound to it'})
      expect(await configOf('web')).to.include({cores: 2, memory: 256, tags: 'k8s'})
      homelab.cluster.requests.length = 0
      const image = await homelab.json('lxc create sql --class cloud', {exitCode: 2})
      expect(image.error.message).to.contain('"cloud" uses a disk image, which works only for VMs')
      const template = await homelab.json('lxc create sql --class vms', {exitCode: 5})
      expect(template.error.message).to.contain('from the machine class "vms"').and.to.contain('is a VM template')
      expect(writes()).to.deep.equal([])
      // Its other values are good for anything.
      await homelab.json('lxc create sql debian-12 --class vms --dry-run')
    })

    it('clones a container template, and configures the clone', async () => {
      const vmid = await makeTemplate('base', '--disk-size 2GiB --tag old --mount nas:1GiB,mp=/srv')
      const result = await homelab.json(
        'lxc create web base --cores 2 --memory 1GiB --disk-size 3GiB --ip 192.0.2.7/24 ' +
          '--gateway 192.0.2.1 --net none --start',
        {exitCode: 2},
      )
      expect(result.error.message).to.contain('describe the same NIC')
      const made = await homelab.json(
        'lxc create web base --cores 2 --memory 1GiB --disk-size 3GiB --ip 192.0.2.7/24 ' +
          '--gateway 192.0.2.1 --mount nas:2GiB,mp=/data --tag new --description "a copy" --dns 192.0.2.1 --start',
      )
      expect(made).to.deep.include({
        type: 'lxc',
        status: 'running',
        source: {kind: 'template', name: 'base', vmid, node: 'pve1'},
      })
      expect(made.steps.map(({step}: {step: string}) => step)).to.deep.equal(['configure', 'resize', 'start'])
      const config = await configOf('web')
      expect(config).to.include({hostname: 'web', cores: 2, memory: 1024, tags: 'new;old', nameserver: '192.0.2.1'})
      expect(config.description.trim()).to.equal('a copy')
      expect(config.rootfs).to.contain('size=3G')
      expect(config.mp0).to.contain('mp=/srv').and.to.contain('backup=1')
      expect(config.mp1).to.contain('mp=/data').and.to.contain('size=2G').and.to.contain('backup=1')
      expect(config.net0).to.match(/^name=eth0,bridge=vmbr0,gw=192\.0\.2\.1,hwaddr=[\dA-F:]+,ip=192\.0\.2\.7\/24/)
      expect(config).not.to.have.property('template')
    })

    it('clones a template on a node that sees its disks, one clone at a time', async () => {
      await makeTemplate('base')
      const several = await homelab.json('lxc create web base --count 3')
      const nodes = several.results.map(({node}: {node: string}) => node)
      expect(nodes).not.to.include('pve3')
      const rejected = several.results[0].placement.rejected as {node: string; reason: string}[]
      expect(rejected.find(({node}) => node === 'pve3')?.reason).to.contain('no shared disk storage with pve1')
      await homelab.json('lxc create other base --node pve3', {exitCode: 8})
    })

    it("creates a linked clone from a template's VMID, and rejects settings that a clone cannot take", async () => {
      const made = await homelab.json(`lxc create thin debian-12 --node pve2 ${ON_LVM}`)
      await homelab.json('lxc template thin --yes')
      const planned = await homelab.json(`lxc create web ${made.vmid} --linked --dry-run`)
      expect(planned.steps).to.deep.equal([`linked clone of thin (container ${made.vmid})`])
      const linked = await homelab.json(`lxc create web ${made.vmid} --linked --node pve2`)
      expect(linked).to.include({node: 'pve2', status: 'stopped'})
      homelab.cluster.requests.length = 0
      const keyFile = homelab.folder.write('key.pub', `${KEY}\n`)
      const refusals: readonly (readonly [string, number, string])[] = [
        ['--linked needs a template', 2, 'debian-12 --linked --node pve1'],
        ['--privileged cannot be used for a clone', 2, 'thin --privileged'],
        ['--rootfs cannot be used for a clone', 2, 'thin --rootfs nas:8GiB'],
        ['--ssh-key cannot be used for a clone', 2, `thin --ssh-key ${keyFile}`],
        ['--no-net cannot be used for a clone', 2, 'thin --no-net'],
        ['smaller than the boot disk of the template (8 GiB)', 2, 'thin --disk-size 1GiB'],
        ['already', 2, 'thin --net vmbr0 --net name=eth0,bridge=vmbr0,ip=dhcp'],
        ['needs a static address', 2, 'thin --gateway 192.0.2.1'],
      ]
      for (const [message, code, flags] of refusals) {
        const result = await homelab.json(`lxc create x ${flags}`, {exitCode: code})
        expect(result.error.message).to.contain(message)
      }

      expect(writes()).to.deep.equal([])
    })

    it('chooses a node that has the bridge', async () => {
      await homelab.json('api post /nodes/pve3/network -d iface=vmbr7 -d type=bridge')
      await homelab.json('api put /nodes/pve3/network')
      const made = await homelab.json(`lxc create web debian-12 ${ON_LVM} --bridge vmbr7`)
      expect(made.node).to.equal('pve3')
      expect(made.placement.rejected).to.deep.include({
        node: 'pve2',
        reason: 'no bridge vmbr7, only vmbr0',
      })
      homelab.cluster.requests.length = 0
      const named = await homelab.json(`lxc create sql debian-12 ${ON_LVM} --bridge vmbr7 --node pve1 --start`, {
        exitCode: 8,
      })
      expect(named.error.message).to.contain('no bridge vmbr7, only vmbr0')
      await homelab.json(`lxc create sql debian-12 ${ON_LVM} --net bridge=vmbr9,ip=dhcp --start`, {exitCode: 8})
      await homelab.run(`vm create x --empty ${ON_LVM} --net vmbr9 --start`, {exitCode: 8})
      expect(writes()).to.deep.equal([])
    })

    it('prints the native commands, and sends nothing', async () => {
      const lines = async (flags: string) => {
        const result = await homelab.json(`lxc create ${flags} --print-native`)
        return (result.commands as {node: string; command: string}[]).map(({command}) => command)
      }

      const plain = await lines(`web ${DEBIAN} --node pve1 --vmid 777 ${ON_LVM} --start`)
      expect(plain).to.deep.equal([
        `pct create 777 ${DEBIAN} --hostname web --unprivileged 1 --memory 512 --rootfs local-lvm:8 --net0 name=eth0,bridge=vmbr0,ip=dhcp --features nesting=1`,
        'pct start 777',
      ])
      const fetched = await lines(`web alpine-3.20 --download --node pve1 ${ON_LVM}`)
      expect(fetched[0]).to.match(/^pveam download local alpine-3\.20-default_\S+\.tar\.xz$/)
      const vmid = await makeTemplate('base')
      const cloned = await lines('web base --node pve1 --vmid 777 --cores 2 --disk-size 9GiB')
      expect(cloned).to.deep.equal([
        `pct clone ${vmid} 777 --hostname web --full 1`,
        'pct set 777 --cores 2',
        'pct resize 777 rootfs 9G',
      ])
      if (pveVersion !== '8.4') {
        const pulled = await lines(`web --oci docker.io/library/nginx:1.27 --node pve1 ${ON_LVM}`)
        expect(pulled[0]).to.equal(
          'pvesh create /nodes/pve1/storage/local/oci-registry-pull --reference docker.io/library/nginx:1.27 --filename nginx_1.27',
        )
      }

      expect(writes()).to.deep.equal([])
    })

    it('refuses invalid container settings before any request', async () => {
      const rootFile = homelab.folder.write('root.yaml', 'diskSize: 4\nrootfs: nas:8\nname: w\ntemplate: d')
      const refusals: readonly (readonly [string, number, string])[] = [
        ['invalid value for --timezone', 2, `web debian-12 ${ON_LVM} --timezone Europe/Berln`],
        ['--startup: "soon"', 2, `web debian-12 ${ON_LVM} --startup soon`],
        ['a container has no guest agent', 8, `web debian-12 ${ON_LVM} --start --wait-for agent`],
        ['--wait-for needs a started container', 2, `web debian-12 ${ON_LVM} --wait-for ip4`],
        ['missing container name', 2, '--oci docker.io/library/nginx:1.27'],
        ['--rootfs and --disk-size', 2, `-f ${rootFile}`],
        ['"local:vztmpl/nope.tar.zst" not found', 5, `web local:vztmpl/nope.tar.zst ${ON_LVM}`],
        ['whole MiB', 2, `web debian-12 ${ON_LVM} --memory 4`],
      ]
      for (const [message, code, flags] of refusals) {
        const result = await homelab.json(`lxc create ${flags}`, {exitCode: code})
        expect(`${result.error.message} ${result.error.hint}`).to.contain(message)
      }

      expect(writes()).to.deep.equal([])
    })
  })
}
