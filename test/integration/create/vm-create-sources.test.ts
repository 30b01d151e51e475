import {createHash} from 'node:crypto'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import {expect} from 'chai'
import {sourceTag} from '../../../src/domain/file/source-name.js'
import {planGuests} from '../../../src/services/create/create.js'
import {VMS} from '../../../src/services/create/vm.js'
import {useHomelab} from '../../helpers/fixture.js'
import {vmRequest} from '../../helpers/guests/vm-request.js'
import {type Interceptor, pveFor} from '../../helpers/proxmox/cluster.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'
import {expectOk} from '../../helpers/result.js'

const ISO = 'local:iso/debian-12.7.0-amd64-netinst.iso'
const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGJ4Yq1Zb0m0o1y4m1r1cQ9t8o7sXv1i6b8Qk2s6v9aN me@laptop'
const IMAGE = Buffer.alloc(5000, 7)
const SHA256 = createHash('sha256').update(IMAGE).digest('hex')

/** Breaks the first request that fits. */
function once(fits: (request: Parameters<Interceptor>[0]) => boolean, what: ReturnType<Interceptor>): Interceptor {
  let done = false
  return (request) => {
    if (done || !fits(request)) return undefined

    done = true
    return what
  }
}

const isCreate = ({method, path: at}: Parameters<Interceptor>[0]) =>
  method === 'POST' && /^\/nodes\/\w+\/qemu$/.test(at)
const isDownload = ({method, path: at}: Parameters<Interceptor>[0]) => method === 'POST' && at.endsWith('/download-url')

for (const pveVersion of RELEASES) {
  describe(`vm create from other sources than templates, on Proxmox VE ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})
    let web: http.Server
    let image: string
    let served: number

    beforeEach(async () => {
      served = 0
      web = http.createServer((request, response) => {
        if (request.method === 'GET') served++

        response.setHeader('content-length', IMAGE.length)
        response.end(request.method === 'GET' ? IMAGE : undefined)
      })
      await new Promise<void>((resolve) => web.listen(0, '127.0.0.1', resolve))
      image = `http://127.0.0.1:${(web.address() as AddressInfo).port}/debian-12.qcow2`
    })

    afterEach(() => {
      web.close()
    })

    const config = async (vm: number | string) => (await homelab.json(`vm show ${vm}`)).config
    const named = async (pattern: string): Promise<{vmid: number; name: string; node: string}[]> =>
      homelab.json(`vm list -l 'name~${pattern}'`)
    const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET')
    const files = async (node: string): Promise<string[]> => {
      const listed = await homelab.json(`api get /nodes/${node}/storage/local/content`)
      return listed.flatMap(({volid}: {volid: string}) => (volid.includes(':import/') ? [volid] : []))
    }

    it('installs from an ISO, and says whether it runs', async () => {
      const vm = await homelab.json(`vm create web --iso ${ISO} --storage local-lvm --start`)
      expect(vm).to.include({name: 'web', type: 'qemu', node: 'pve2', status: 'running'})
      expect(vm.source).to.deep.equal({kind: 'iso', volume: ISO})
      expect(vm.placement.reason).to.equal('most free memory among 3 eligible nodes')
      expect(vm.steps.map(({step}: {step: string}) => step)).to.deep.equal(['start'])
      const made = await config(vm.vmid)
      expect(made).to.include({boot: 'order=scsi0;ide2', machine: 'q35', ostype: 'l26', memory: 2048, cores: 2})
      expect(made.ide2).to.equal(`${ISO},media=cdrom,size=631M`)
      expect(made.scsi0).to.match(/^local-lvm:vm-\d+-disk-0,.*size=32G/)
    })

    it('applies every hardware flag', async () => {
      const result = await homelab.json(
        'vm create pc --empty --node pve3 --vmid 777 --pool lab --tag a --tag b --firmware uefi ' +
          '--no-secure-boot --tpm --cpu host --cores 3 --sockets 2 --numa --memory 3GiB --balloon 1GiB ' +
          '--disk local-lvm:5GiB,ssd,discard,iothread --disk local-lvm:1GiB,bus=sata ' +
          '--net vmbr0,vlan=20,firewall --net model=e1000 --boot net0,scsi0 --agent --protection --on-boot ' +
          '--description "two\nlines" --vga virtio --serial --machine i440fx --set hotplug=disk,network --startup 3',
      )
      expect(result).to.include({vmid: 777, node: 'pve3'})
      const made = await config(777)
      expect(made).to.include({
        bios: 'ovmf',
        cpu: 'host',
        cores: 3,
        sockets: 2,
        numa: true,
        memory: 3072,
        balloon: 1024,
        boot: 'order=net0;scsi0',
        agent: '1',
        protection: true,
        onboot: true,
        description: 'two\nlines',
        vga: 'virtio',
        serial0: 'socket',
        machine: 'pc',
        hotplug: 'disk,network',
        startup: 'order=3',
        tags: 'a;b',
      })
      expect(made.efidisk0).to.contain('efitype=4m').and.to.contain('pre-enrolled-keys=0')
      expect(made.tpmstate0).to.contain('version=v2.0')
      expect(made.scsi0).to.contain('iothread=1').and.to.contain('ssd=1')
      expect(made.sata0).to.contain('size=1G')
      expect(made.net0).to.match(/^virtio=[\dA-F:]+,bridge=vmbr0,.*tag=20/)
      expect(made.net1).to.match(/^e1000=/)
    })

    it('downloads, imports and resizes an image, and configures cloud-init', async () => {
      const keyFile = homelab.folder.write('id.pub', `${KEY}\n`)
      const vm = await homelab.json(
        `vm create web --image ${image} --checksum sha256:${SHA256} --node pve3 --disk-size 8GiB ` +
          `--user ops --ssh-key ${keyFile} --password-stdin --ip 192.0.2.7/24 --gateway 192.0.2.1 --start ` +
          '--wait-for running',
        {stdin: 'not-so-secret\n'},
      )
      const volume = `local:import/debian-12-sha256-${SHA256.slice(0, 16)}.qcow2`
      expect(vm.source).to.deep.equal({kind: 'image', volume, url: image, downloaded: true})
      expect(vm.steps.map(({step}: {step: string}) => step)).to.deep.equal(['download', 'resize', 'start', 'wait'])
      expect(vm.steps[0].task.outcome).to.equal('ok')
      const made = await config(vm.vmid)
      expect(made.scsi0).to.contain('size=8G')
      expect(made).to.include({ciuser: 'ops', ipconfig0: 'ip=192.0.2.7/24,gw=192.0.2.1', vga: 'serial0'})
      expect(made.scsi30).to.contain('cloudinit')
      expect(decodeURIComponent(made.sshkeys)).to.equal(KEY)
      expect(JSON.stringify(vm)).not.to.contain('not-so-secret')
    })

    it('reuses a downloaded image only if it is the same file', async () => {
      await homelab.json(`vm create a --image ${image} --node pve3`)
      const again = await homelab.json(`vm create b --image ${image} --node pve3`)
      expect(again.source.downloaded).to.equal(false)
      expect(served).to.equal(1)
      const byVolume = await homelab.json(`vm create c --image ${again.source.volume}`)
      expect(byVolume).to.include({node: 'pve3'})
      expect(byVolume.placement.rejected).to.deep.include({
        node: 'pve2',
        reason: `${again.source.volume} is not available on this node`,
      })

      let body = 'something'
      const other = http.createServer((_request, response) =>
        response.setHeader('content-length', body.length).end(body),
      )
      await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve))
      const elsewhere = `http://127.0.0.1:${(other.address() as AddressInfo).port}/debian-12.qcow2`
      await homelab.json(`vm create d --image ${elsewhere} --node pve3`)
      body = 'a newer version'
      const newer = await homelab.json(`vm create e --image ${elsewhere} --node pve3`)
      other.close()
      expect(newer.source.downloaded).to.equal(true)
    })

    it('leaves nothing behind if the checksum differs', async () => {
      const result = await homelab.json(
        `vm create web --image ${image} --checksum sha256:${'0'.repeat(64)} --node pve3`,
        {exitCode: 7},
      )
      expect(result.error.message).to.contain('checksum mismatch')
      expect(result.error.upid).to.contain(':download:')
      expect(await named('^web$')).to.deep.equal([])
      expect(await files('pve3')).to.deep.equal([])
      expect(writes().map(({path: at}) => at)).to.deep.equal(['/nodes/pve3/storage/local/download-url'])
    })

    it('adopts its task if the response is lost, and resends a request that never arrived', async () => {
      // Looking for a task takes seconds of real time: one release is enough for the second half.
      const drops = pveVersion !== '8.4' ? (['after', 'before'] as const) : (['after'] as const)
      for (const drop of drops) {
        homelab.cluster.intercept = once(isCreate, {drop})
        const result = await homelab.json(`vm create web-${drop} --empty --node pve3`)
        expect((await named(`^web-${drop}$`)).map(({vmid}) => vmid)).to.deep.equal([result.vmid])
      }

      for (const drop of drops) {
        homelab.cluster.intercept = once(isDownload, {drop})
        const url = image.replace('debian-12', drop)
        const result = await homelab.json(`vm create image-${drop} --image ${url} --node pve3`)
        expect(result.source).to.include({volume: `local:import/${drop}-${sourceTag(url)}.qcow2`, downloaded: true})
      }

      expect(served).to.equal(drops.length)
    })

    it('ten concurrent creations each get their own VMID', async () => {
      const made = await Promise.all(
        Array.from({length: 10}, (_, i) =>
          planGuests(pveFor(homelab.cluster), VMS, [{request: vmRequest({name: `rival-${i}`, node: 'pve3'})}]).andThen(
            ([plan]) => plan!.apply({deadline: Date.now() + 50_000}),
          ),
        ),
      )
      const vmids = made.map((result) => expectOk(result).vmid)
      expect(new Set(vmids).size).to.equal(10)
      const listed = await named('^rival-')
      expect(listed.map(({vmid}) => vmid).sort()).to.deep.equal([...vmids].sort())
    })

    it('a dry run sends only GET requests, and lists every parameter', async () => {
      const result = await homelab.json(`vm create web --image ${image} --node pve3 --user ops --dry-run`)
      expect(result).to.deep.include({dryRun: true, name: 'web', node: 'pve3'})
      expect(result.steps).to.deep.equal([
        `download ${image} to local:import/debian-12-${sourceTag(image)}.qcow2`,
        'create the VM with a copy of the image as its disk',
        'grow the boot disk to 32 GiB',
      ])
      expect(result.parameters).to.include({
        name: 'web',
        scsi0: `local-lvm:0,import-from=local:import/debian-12-${sourceTag(image)}.qcow2,discard=on,ssd=1,iothread=1`,
        scsi30: 'local-lvm:cloudinit',
        ciuser: 'ops',
      })
      expect(writes()).to.deep.equal([])
    })

    it('prints the native commands without secrets', async () => {
      const {stdout} = await homelab.run(`vm create web --image ${image} --node pve3 --password-stdin --print-native`, {
        stdin: 'not-so-secret',
      })
      const lines = stdout.trim().split('\n')
      expect(lines[0]).to.equal('# on pve3')
      expect(lines[1]).to.equal(
        `pvesh create /nodes/pve3/storage/local/download-url --content import --filename debian-12-${sourceTag(image)}.qcow2 --url ${image}`,
      )
      expect(lines[2]).to.equal("read -rsp 'cipassword: ' CIPASSWORD")
      expect(lines[3])
        .to.match(/^qm create \d+ --name web /)
        .and.to.contain('--cipassword "$CIPASSWORD"')
      expect(stdout).not.to.contain('not-so-secret')
      expect(writes()).to.deep.equal([])
    })

    it('creates several VMs, and places each after the previous ones', async () => {
      const {results, summary} = await homelab.json(
        'vm create work --empty --storage local-lvm --memory 20GiB --count 3 --start',
      )
      expect(summary).to.deep.equal({ok: 3, failed: 0})
      expect(results.map(({target}: {target: string}) => target)).to.deep.equal(['work-1', 'work-2', 'work-3'])
      // Guests with similar names are spread across nodes as far as capacity allows.
      expect(results.map(({node}: {node: string}) => node)).to.deep.equal(['pve2', 'pve1', 'pve2'])
      const vmids = results.map(({vmid}: {vmid: number}) => vmid)
      expect(new Set(vmids).size).to.equal(3)
      for (const result of results) expect(result).to.include({ok: true, status: 'running'})
    })

    it('creates no VM if memory is short for all, or a name or VMID is taken', async () => {
      const room = await homelab.json('vm create work --empty --storage local-lvm --memory 20GiB --count 9 --start', {
        exitCode: 8,
      })
      expect(room.error.message).to.match(/^only \d of 9 guests can be placed: /)
      await homelab.json('vm create work-2 --empty --node pve3')
      homelab.cluster.requests.length = 0
      const name = await homelab.json('vm create work --empty --node pve3 --count 3', {exitCode: 6})
      expect(name.error.message).to.contain('work-2')
      const vmid = await homelab.json('vm create other --empty --node pve3 --count 3 --vmid 99999')
      expect(vmid.results.map((created: {vmid: number}) => created.vmid)).to.deep.equal([99_999, 100_000, 100_001])
      await homelab.json('vm create third --empty --node pve3 --count 3 --vmid 99998', {exitCode: 6})
      expect(await named('^third')).to.deep.equal([])
    })

    it('reports which of several VMs failed, and removes the unfinished ones', async () => {
      const before = (await named('.')).length
      homelab.cluster.intercept = once(({method, path: at}) => method === 'POST' && at.endsWith('/status/start'), {
        answer: {status: 500, reason: 'start failed: no more memory', body: ''},
      } as never)
      const result = await homelab.json('vm create work ubuntu-22.04 --count 3 --start --rm-on-failure --parallel 1', {
        exitCode: 9,
      })
      expect(result.summary).to.deep.equal({ok: 2, failed: 1})
      const [first, ...rest] = result.results
      expect(first).to.deep.include({target: 'work-1', ok: false})
      expect(first.error).to.include({code: 'rolled-back'})
      expect(rest.every(({ok, status}: {ok: boolean; status: string}) => ok && status === 'running')).to.equal(true)
      expect(await named('.')).to.have.length(before + 2)
    })

    it('starts no further creation after a failure with --fail-fast', async () => {
      homelab.cluster.intercept = once(isCreate, {answer: {status: 500, reason: 'out of luck', body: ''}} as never)
      const result = await homelab.json('vm create work --empty --node pve3 --count 3 --parallel 1 --fail-fast', {
        exitCode: 9,
      })
      expect(result.summary).to.deep.equal({ok: 0, failed: 1, skipped: 2})
      expect(await named('^work')).to.deep.equal([])
    })

    it('only begins the creation with --no-wait', async () => {
      const {stdout} = await homelab.run('vm create web --empty --node pve3 --no-wait')
      expect(stdout).to.match(/^UPID:pve3:[^\n]*:qmcreate:\d+:[^\n]*\n$/)
      const refused = await homelab.json(`vm create web2 --image ${image} --node pve3 --no-wait`, {exitCode: 2})
      expect(refused.error.message).to.contain('download')
    })

    it('sets up a clone: more disks and NICs, hardware and cloud-init', async () => {
      const result = await homelab.json(
        'vm create web ubuntu-22.04 --disk 5GiB --net vlan=7 --cpu host --on-boot --user ops --balloon off ' +
          '--set hotplug=disk',
      )
      const made = await config(result.vmid)
      expect(made).to.include({cpu: 'host', onboot: true, ciuser: 'ops', balloon: 0, hotplug: 'disk'})
      expect(made.scsi1).to.match(/^nas:.*size=5G/)
      expect(made.net0).to.match(/^virtio=.*bridge=vmbr0,tag=7/)
    })

    it('reads a VM file, and flags override it', async () => {
      homelab.folder.write(
        'web.yaml',
        [
          'name: web',
          'empty: true',
          'node: pve3',
          'cores: 4',
          'memory: 1024',
          'disks: ["local-lvm:6GiB,ssd"]',
          'tags: [prod]',
          'options: {hotplug: disk, kvm: false}',
          'cloudInit:',
          '  user: ops',
          `  sshKeys: ["${KEY}"]`,
        ].join('\n'),
      )
      const made = await homelab.json('vm create -f web.yaml --memory 2GiB')
      expect(made).to.include({name: 'web', node: 'pve3'})
      const now = await config(made.vmid)
      expect(now).to.include({cores: 4, memory: 2048, hotplug: 'disk', kvm: false, tags: 'prod', ciuser: 'ops'})

      homelab.folder.write('bad.yaml', 'name: web\nempty: true\nmemroy: 4GiB\n')
      const bad = await homelab.json('vm create -f bad.yaml', {exitCode: 2})
      expect(bad.error.message).to.contain('bad.yaml:3:1: memroy: is not a known key')
      expect(bad.error.hint).to.contain('memory')
    })

    it('takes a machine class, whose node is binding', async () => {
      homelab.folder.write(
        'config.yaml',
        'machineClasses:\n  small: {template: debian-12, cores: 1, memory: 512, node: pve3, tags: [k8s]}\n',
      )
      const made = await homelab.json('vm create web --class small --cores 2')
      expect(made).to.include({node: 'pve3'})
      expect(made.placement.reason).to.equal('the machine class "small" is bound to it')
      expect(await config('web')).to.include({cores: 2, memory: 512, tags: 'k8s'})
      const unknown = await homelab.json('vm create db --class smal', {exitCode: 5})
      expect(unknown.error.hint).to.contain('Did you mean "small"?')
      await homelab.json('vm create db --class small --node pve1', {exitCode: 2})
      await homelab.cluster.simulator.faults.add({kind: 'node-offline', node: 'pve3'})
      const offline = await homelab.json('vm create worker --class small', {exitCode: 8})
      expect(offline.error.hint).to.contain('The machine class "small" is bound to this node')
    })

    it('chooses one of several storages, and names the others', async () => {
      const result = await homelab.json('vm create web --empty --node pve1')
      expect(result.placement.storages).to.deep.equal([
        {storage: 'local-lvm', flag: '--storage', alternatives: ['nas']},
      ])
      expect((await config('web')).scsi0).to.match(/^local-lvm:/)
    })

    const refusals: [string, string, number, RegExp][] = [
      ['no source', 'web', 2, /no source given/],
      ['two sources', `web ubuntu-22.04 --iso ${ISO}`, 2, /TEMPLATE and --iso/],
      ['no name', '--empty', 2, /missing VM name/],
      ['an ISO that is nowhere', 'web --iso local:iso/debian.iso', 5, /volume "local:iso\/debian\.iso" not found/],
      ['an ISO on no storage', 'web --iso locl:iso/a.iso', 5, /no active storage "locl"/],
      ['an image that cannot be imported', 'web --image https://example.com/a.img.zip', 2, /cannot import a file/],
      [
        'no storage for images to import there',
        'web --image http://127.0.0.1/a.raw --image-storage nas --storage nas --node pve1',
        8,
        /does not accept images to import/,
      ],
      ['firmware for a clone', 'web ubuntu-22.04 --firmware uefi', 2, /cannot be used for a clone/],
      ['a file of the node', 'web --image /root/a.raw --node pve3', 2, /local file .* does not exist/],
      ['waiting for what was not started', 'web --empty --node pve3 --wait-for running', 2, /--wait-for/],
      [
        'waiting for an agent that is off',
        'web --empty --node pve3 --start --wait-for agent',
        2,
        /needs the guest agent/,
      ],
      ['a checksum of nothing', 'web --empty --checksum sha256:00', 2, /--checksum needs --image/],
      ['a password as an option', 'web --empty --set cipassword=x', 2, /cannot be set this way/],
    ]
    for (const [what, flags, code, message] of refusals) {
      it(`refuses ${what} with exit ${code}, before anything is changed`, async () => {
        const result = await homelab.json(`vm create ${flags}`, {exitCode: code})
        expect(result.error.message).to.match(message)
        expect(result.error.hint).to.be.a('string')
        expect(writes()).to.deep.equal([])
      })
    }
  })
}
