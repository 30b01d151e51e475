import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import type {FixtureStorage} from '../../../src/simulator/fixtures/fixture.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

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
    let cluster: TestCluster
    let folder: ConfigFolder
    beforeEach(async () => {
      cluster = await startCluster({
        pveVersion,
        speed: 'stepped',
        fixture: {...demo, storages: [...demo.storages!, TANK]},
      })
      folder = new ConfigFolder()
    })
    afterEach(async () => {
      await cluster.stop()
      folder.remove()
    })

    async function run(line: string): Promise<string> {
      const {simulator} = cluster
      const {exitCode, stderr, stdout} = await cluster.run(line.split(' '), {
        cwd: folder.path,
        env: {HOMELAB_YES: '1'},
        runtime: {now: () => simulator.world.clock.nowMs(), sleep: (ms) => simulator.advance(ms / 1000)},
      })
      if (line.startsWith('proxmox')) expect(exitCode, `${line}\n${stderr}`).to.equal(0)
      return stdout + stderr
    }

    const create = (disk: string) =>
      run(`proxmox api post /nodes/pve1/qemu -d vmid=777 -d name=solo -d scsi0=${disk} --wait`)
    async function expectRisk(risk: string | undefined): Promise<void> {
      for (const line of ['proxmox ha add solo', 'doctor --check ha --json']) {
        const output = await run(line)
        expect(/not replicated to ([^.]+)/.exec(output)?.[1], output).to.equal(risk)
      }
    }

    it('warns about a local disk until a strict rule keeps the guest on its node', async () => {
      await create('local-lvm:1')
      await expectRisk('pve2, pve3')
      await run('proxmox ha rule create prefer solo --nodes pve1')
      await expectRisk('pve2, pve3')
      await run('proxmox ha rule delete prefer')
      await run('proxmox ha rule create stay solo --nodes pve1 --strict')
      await expectRisk(undefined)
    })

    it('accepts a shared disk', async () => {
      await create('nas:1')
      await expectRisk(undefined)
    })

    it('needs a replica on every node that HA may choose', async () => {
      await create('tank:1')
      await run('proxmox replication create 777-0 --target pve2')
      await expectRisk('pve3')
      await run('proxmox ha rule create pair solo --nodes pve1,pve2')
      await expectRisk(undefined)
    })

    it('apply warns unless the same file keeps the guest on its node', async () => {
      await create('local-lvm:1')
      const preview = (...documents: string[]) => {
        fs.writeFileSync(path.join(folder.path, 'ha.yaml'), documents.map((text) => `{${text}}`).join('\n---\n'))
        return run('proxmox apply -f ha.yaml --dry-run')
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
      const {simulator} = cluster
      await run('proxmox api post /nodes/pve3/qemu -d vmid=777 -d scsi0=local-lvm:1 --wait')
      await run('proxmox ha add 777')
      await simulator.powerOff('pve3')
      await simulator.advance(600)
      await simulator.powerOn('pve3')
      await simulator.advance(120)
      expect(await run('doctor --check ha')).to.contain('HA has given up on it')
      expect(await run('proxmox task list --json'))
        .to.contain('no such logical volume pve/vm-777-disk-0')
        .and.to.contain('migration aborted')
      const start = await cluster.run(['proxmox', 'vm', 'start', '777'], {
        runtime: {sleep: (ms) => simulator.advance(ms / 1000)},
      })
      expect(start.stderr).to.contain('ha set 777 --state disabled')
      expect(await run('proxmox task list --json')).to.contain("--state started' failed")
      await run('proxmox ha add 777 --state disabled')
      await run('proxmox ha remove 777')
      // The effect of moving the configuration file.
      simulator.world.store.of('guests').update(777, {node: 'pve3'})
      await run('proxmox vm start 777')
    })
  })
}
