import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

for (const pveVersion of RELEASES) {
  describe(`renaming and unlocking guests (${pveVersion})`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})

    const onlyGets = () => homelab.cluster.requests.every(({method}) => method === 'GET')
    const lock = (vmid: number, kind: string) => {
      const guests = homelab.cluster.simulator.world.store.of('guests')
      guests.update(vmid, {config: {...guests.get(vmid)!.config, lock: kind}})
    }

    for (const [noun, name, vmid] of [
      ['vm', 'scratch', 103],
      ['lxc', 'playground', 202],
    ] as const) {
      it(`${noun}: renames a guest, and reports a name that is taken`, async () => {
        const result = await homelab.json(`${noun} rename ${name} attic`)
        expect(result).to.include({vmid, name: 'attic', previousName: name, changed: true})
        expect((await homelab.json(`${noun} show attic`)).vmid).to.equal(vmid)
        expect(await homelab.json(`${noun} rename attic attic`)).to.include({changed: false})
        expect((await homelab.run(`${noun} rename attic db --allow-duplicate --json`)).stderr).to.contain(
          'already named "db"',
        )
      })

      it(`${noun}: plans a new name, and refuses an impossible one`, async () => {
        await homelab.json(`${noun} rename ${name} a_b`, {exitCode: 2})
        expect(await homelab.json(`${noun} rename ${name} attic --dry-run`)).to.include({
          dryRun: true,
          name: 'attic',
        })
        const {stdout} = await homelab.run(`${noun} rename ${name} attic --print-native`)
        expect(stdout).to.contain(noun === 'vm' ? 'qm set 103 --name attic' : 'pct set 202 --hostname attic')
        expect(onlyGets()).to.equal(true)
      })

      it(`${noun}: explains a lock, and how to remove it on the node`, async () => {
        expect(await homelab.json(`${noun} unlock ${name}`)).to.include({changed: false})
        lock(vmid, 'backup')
        const result = await homelab.json(`${noun} unlock ${name} --yes`, {exitCode: noun === 'vm' ? 4 : 8})
        expect(result.error.message)
          .to.contain('locked (backup)')
          .and.to.contain('a backup is running or was interrupted')
        expect(result.error.hint).to.contain(noun === 'vm' ? 'qm unlock 103' : 'pct unlock 202')
        expect(result.error.code).to.equal(noun === 'vm' ? 'permission' : 'not-supported')
        const plan = await homelab.json(`${noun} unlock ${name} --dry-run`)
        expect(plan).to.include({lock: 'backup', meaning: 'a backup is running or was interrupted'})
      })
    }

    it('unlocks a VM for root@pam with its password', async () => {
      lock(103, 'backup')
      const root = {
        HOMELAB_TOKEN_ID: '',
        HOMELAB_TOKEN_SECRET: '',
        HOMELAB_USER: 'root@pam',
        HOMELAB_PASSWORD: 'demo-root-password',
      }
      const result = await homelab.json('vm unlock scratch --yes', {env: root})
      expect(result).to.include({changed: true, lock: 'backup'})
      expect(homelab.cluster.simulator.world.store.of('guests').get(103)!.config).not.to.have.property('lock')
    })

    it('keeps the lock of a running task and of a hibernated VM', async () => {
      lock(103, 'suspended')
      expect((await homelab.json('vm unlock scratch --yes', {exitCode: 8})).error.hint).to.contain('vm resume')
      lock(103, 'backup')
      await homelab.cluster.simulator.faults.add({kind: 'task-hang', type: 'qmreboot'})
      const guests = homelab.cluster.simulator.world.store.of('guests')
      const upid = await homelab.json('api post /nodes/pve1/qemu/100/status/reboot')
      lock(100, 'backup')
      const result = await homelab.json('vm unlock db --yes', {exitCode: 8})
      expect(result.error.upid).to.equal(upid)
      expect(guests.get(100)!.config['lock']).to.equal('backup')
    })

    it('says why containers cannot be suspended', async () => {
      const result = await homelab.json('lxc suspend dns', {exitCode: 8})
      expect(result.error.hint).to.contain('lxc shutdown')
      expect(homelab.cluster.requests).to.deep.equal([])
    })
  })
}
