import {expect} from 'chai'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import type {FixtureStorage} from '../../../src/simulator/fixtures/fixture.js'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'

const TANK: FixtureStorage = {
  storage: 'tank',
  type: 'zfspool',
  content: ['images'],
  totalBytes: 2 ** 40,
  options: {pool: 'tank'},
}
const WARNING = 'is not replicated to'

for (const pveVersion of ['8.4', '9.2'] as const) {
  describe(`HA with a local disk on ${pveVersion}`, () => {
    const homelab: Fixture = useHomelab({
      cluster: {pveVersion, speed: 'stepped', fixture: {...demo, storages: [...demo.storages!, TANK]}},
      defaults: () => ({
        env: {HOMELAB_YES: '1'},
        runtime: {
          now: () => homelab.cluster.simulator.world.clock.nowMs(),
          sleep: (milliseconds) => homelab.cluster.simulator.advance(milliseconds / 1000),
        },
      }),
    })

    const create = (disk: string) =>
      homelab.run(`api post /nodes/pve1/qemu -d vmid=777 -d name=solo -d scsi0=${disk} --wait`)
    async function expectRisk(risk: string | undefined): Promise<void> {
      for (const line of ['ha add solo', 'doctor --check ha --json']) {
        const {output} = await homelab.run(line)
        expect(/not replicated to ([^.]+)/.exec(output)?.[1], output).to.equal(risk)
      }
    }

    it('warns about a local disk until a strict rule keeps the guest on its node', async () => {
      await create('local-lvm:1')
      await expectRisk('pve2, pve3')
      await homelab.run('ha rule create prefer solo --nodes pve1')
      await expectRisk('pve2, pve3')
      await homelab.run('ha rule delete prefer')
      await homelab.run('ha rule create stay solo --nodes pve1 --strict')
      await expectRisk(undefined)
    })

    it('accepts a shared disk', async () => {
      await create('nas:1')
      await expectRisk(undefined)
    })

    it('needs a replica on every node that HA may choose', async () => {
      await create('tank:1')
      await homelab.run('replication create 777-0 --target pve2')
      await expectRisk('pve3')
      await homelab.run('ha rule create pair solo --nodes pve1,pve2')
      await expectRisk(undefined)
    })

    it('apply warns unless the same file keeps the guest on its node', async () => {
      await create('local-lvm:1')
      const preview = async (...documents: string[]) => {
        homelab.folder.write('ha.yaml', documents.map((text) => `{${text}}`).join('\n---\n'))
        return (await homelab.run('apply -f ha.yaml --dry-run')).output
      }

      const resource = 'kind: ha-resource, name: "vm:777"'
      const rule = 'name: stay, nodes: [pve1], strict: true'
      const pinned =
        pveVersion === '8.4'
          ? [`${resource}, group: stay`, `kind: ha-group, ${rule}`]
          : [resource, `kind: ha-rule, type: node-affinity, resources: ["vm:777"], ${rule}`]
      expect(await preview(resource)).to.contain(WARNING)
      expect(await preview(`${resource}, state: ignored`)).not.to.contain(WARNING)
      expect(await preview(...pinned)).not.to.contain(WARNING)
    })

    it('a power cut strands the VM, and the troubleshooting guide brings it back', async () => {
      const {simulator} = homelab.cluster
      await homelab.run('api post /nodes/pve3/qemu -d vmid=777 -d scsi0=local-lvm:1 --wait')
      await homelab.run('ha add 777')
      await simulator.powerOff('pve3')
      await simulator.advance(600)
      await simulator.powerOn('pve3')
      await simulator.advance(120)
      expect((await homelab.run('doctor --check ha', {exitCode: 10})).output).to.contain('HA has given up on it')
      expect((await homelab.run('task list --json')).output)
        .to.contain('no such logical volume pve/vm-777-disk-0')
        .and.to.contain('migration aborted')
      const start = await homelab.run('vm start 777', {exitCode: 7})
      expect(start.stderr).to.contain('ha set 777 --state disabled')
      expect((await homelab.run('task list --json')).output).to.contain("--state started' failed")
      await homelab.run('ha add 777 --state disabled')
      await homelab.run('ha remove 777')
      // The effect of moving the configuration file.
      simulator.world.store.of('guests').update(777, {node: 'pve3'})
      await homelab.run('vm start 777')
    })
  })
}
