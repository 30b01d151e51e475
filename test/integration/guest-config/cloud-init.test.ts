import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ5C5f/1E5oS+2uVY0yCwO6mBvQbiZsJQdr1cSrwCq ann@lab'

for (const pveVersion of RELEASES) {
  describe(`cloudinit, Proxmox VE ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})

    const configOf = (vmid: number) => homelab.cluster.simulator.world.store.of('guests').get(vmid)!.config
    /** db runs; it gets the drive that the demo's VMs lack. */
    const giveDrive = () => homelab.json('vm config set db ide2=nas:cloudinit')
    const restart = () => homelab.json('vm reboot db')

    it('sets user, keys, addresses and name servers, and shows them in plain text', async () => {
      const keyFile = homelab.folder.write('id.pub', `${KEY}\n`)
      const flags = `--user admin --ssh-key ${keyFile} --ip 192.0.2.5/24 --gateway 192.0.2.1`
      const set = await homelab.json(
        `vm cloudinit set scratch ${flags} --dns 192.0.2.53 --search lab.example --no-upgrade`,
      )
      expect(set).to.include({changed: true, noCloudInitDrive: true, cloudInitSlot: 'scsi30'})
      expect(configOf(103)).to.include({
        ciuser: 'admin',
        ipconfig0: 'ip=192.0.2.5/24,gw=192.0.2.1',
        sshkeys: encodeURIComponent(KEY),
        ciupgrade: 0,
      })
      const again = await homelab.json(`vm cloudinit set scratch ${flags} --no-upgrade`)
      expect(again).to.include({changed: false})
      const {values} = await homelab.json('vm cloudinit show scratch')
      expect(values).to.deep.equal({
        ciupgrade: false,
        ciuser: 'admin',
        ipconfig0: 'ip=192.0.2.5/24,gw=192.0.2.1',
        nameserver: '192.0.2.53',
        searchdomain: 'lab.example',
        sshkeys: KEY,
      })
      expect((await homelab.json('vm cloudinit set scratch --ip6 auto')).changes[0].after).to.equal(
        'ip=192.0.2.5/24,gw=192.0.2.1,ip6=auto',
      )
    })

    it('takes the password from stdin and shows it nowhere', async () => {
      const set = await homelab.run('vm cloudinit set scratch --password-stdin --debug --json', {
        stdin: 'Sesame-öffne+dich 1\n',
      })
      expect(set.stdout + set.stderr)
        .not.to.contain('Sesame')
        .and.not.to.contain('dich')
      expect(configOf(103)['cipassword']).to.match(/^\$5\$/)
      expect((await homelab.json('vm config show scratch')).config.cipassword).to.equal('**********')
      await homelab.json('vm cloudinit set scratch --password-stdin', {exitCode: 2, stdin: '\n'})
    })

    it('reports the changes that a running VM does not see yet, and regenerates its drive', async () => {
      await giveDrive()
      await restart()
      const set = await homelab.json('vm cloudinit set db --user admin')
      expect(set).to.include({changed: true, pendingCloudInit: true})
      const before = await homelab.json('vm cloudinit show db')
      expect(before).to.include({drive: 'ide2'})
      expect(before.pending).to.deep.equal([{key: 'ciuser', pending: 'admin', deleted: false}])
      const {stdout} = await homelab.run('vm cloudinit set db --user root')
      expect(stdout).to.contain('homelab proxmox vm cloudinit regenerate db')
      expect(await homelab.json('vm cloudinit regenerate db')).to.include({name: 'db', changed: true})
      expect((await homelab.json('vm cloudinit show db')).pending).to.deep.equal([])
    })

    it('does not regenerate a missing cloud-init drive', async () => {
      const result = await homelab.json('vm cloudinit regenerate scratch', {exitCode: 8})
      expect(result.error.hint).to.contain('scsi30=STORAGE:cloudinit')
      expect(homelab.cluster.requests.some(({method}) => method !== 'GET')).to.equal(false)
    })

    it('dumps each file', async () => {
      await homelab.json('vm cloudinit set scratch --user admin --ip 192.0.2.5/24')
      const {stdout} = await homelab.run('vm cloudinit dump scratch user')
      expect(stdout)
        .to.match(/^#cloud-config\n/)
        .and.match(/^user: admin$/m)
      expect((await homelab.json('vm cloudinit dump scratch network')).text).to.contain("address: '192.0.2.5'")
      expect((await homelab.json('vm cloudinit dump scratch meta')).text).to.contain('instance-id:')
      await homelab.json('vm cloudinit dump scratch vendor', {exitCode: 2})
    })

    it('plans without changing anything and without showing the password', async () => {
      const {json, stdout} = await homelab.run('vm cloudinit set scratch --user admin --password-stdin -n --json', {
        stdin: 'Sesame1\n',
      })
      expect(json().changes).to.deep.equal([
        {key: 'ciuser', after: 'admin'},
        {key: 'cipassword', after: '**********'},
      ])
      expect(stdout).not.to.contain('Sesame')
      expect(homelab.cluster.requests.some(({method}) => method !== 'GET')).to.equal(false)
    })

    it('works on a selection', async () => {
      const result = await homelab.json('vm cloudinit set -l status=running --ssh-key -', {stdin: `${KEY}\n`})
      expect(result.summary).to.deep.equal({ok: 3, failed: 0})
    })

    for (const [what, flags, stdin] of [
      ['nothing at all', '', ''],
      ['an address without a prefix', '--ip 192.0.2.5', ''],
      ['a gateway for a VM without an address', '--gateway 192.0.2.1', ''],
      ['a private key', '--ssh-key -', '-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA\n'],
      ['stdin for two things', '--ssh-key - --password-stdin', KEY],
    ] as const) {
      it(`refuses ${what}`, async () => {
        const result = await homelab.json(`vm cloudinit set scratch ${flags}`, {exitCode: 2, stdin})
        expect(result.error.hint).to.be.a('string')
        expect(homelab.cluster.requests.some(({method}) => method !== 'GET')).to.equal(false)
      })
    }
  })
}
