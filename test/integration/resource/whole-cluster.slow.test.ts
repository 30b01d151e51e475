import {expect} from 'chai'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {clientOf} from '../../helpers/proxmox/simulator-client.js'
import {addSecretReferences, LAB_ENV, send} from '../../helpers/resources/resource-lab.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'
import {
  buildWholeCluster,
  differencesBetween,
  ODD_GUESTS,
  rawCluster,
  ROOT_LOGIN,
  withoutGuests,
} from '../../helpers/resources/whole-cluster.js'

for (const pveVersion of ['8.4', '9.2'] as const) {
  for (const [name, fixture] of Object.entries({'a cluster with every kind': demo, 'unusual guests': ODD_GUESTS})) {
    describe(`an export of ${name} on ${pveVersion}`, () => {
      let source: TestCluster
      let target: TestCluster
      let folder: ResourceFolder
      before(async () => {
        source = await startCluster({fixture, pveVersion})
        // `apply` creates no empty templates, so these count as restored.
        const guests = (fixture.guests ?? []).filter(({config}) => Number(config['template']) === 1)
        target = await startCluster({fixture: {...withoutGuests(fixture), guests}, pveVersion})
        if (fixture === demo) await buildWholeCluster(source)

        folder = new ResourceFolder(source)
        expect((await folder.export()).exitCode).to.equal(0)
      })
      after(async () => {
        await Promise.all([source.stop(), target.stop()])
        folder.remove()
      })

      async function attachAsCdRom(): Promise<void> {
        const ide0 = 'local:iso/bootloader.iso,cache=unsafe,media=cdrom'
        await clientOf(source.simulator).exitStatus(await send(source, 'POST /nodes/pve2/qemu/105/config', {ide0}))
        await folder.export('vm', '105')
      }

      it('an export has no differences, and applying it sends no write request', async () => {
        const {exitCode, stdout} = await folder.diff('--all')
        expect(exitCode, stdout).to.equal(0)
        expect(stdout).not.to.contain('not in the file')
        expect(await writesDuring(source, () => folder.apply())).to.eql([])
      })

      it('applying an export to an empty cluster gives the same raw API responses', async () => {
        addSecretReferences(folder)
        // The API does not accept this VM's ISO image as a disk.
        if (fixture === ODD_GUESTS) await attachAsCdRom()

        folder.cluster = target
        const env = {...LAB_ENV, ...ROOT_LOGIN, PATH: process.env['PATH'] ?? ''}
        const {exitCode, stderr, stdout} = await folder.run(
          ['apply', '-f', 'cluster', '--empty-disks', '--allow-root-options', '--yes'],
          env,
        )

        // No login can write raw `lxc.*` lines, so `apply` reports them instead of saying ok.
        const expected = await rawCluster(source)
        const withRawLines = Object.values(expected).filter((answer) => Reflect.has(Object(answer), 'lxc'))
        for (const config of withRawLines) Reflect.deleteProperty(Object(config), 'lxc')

        expect(exitCode, stdout + stderr.slice(-3000)).to.equal(withRawLines.length === 0 ? 0 : 9)
        expect(differencesBetween(expected, await rawCluster(target)).join('\n')).to.equal('')
      })
    })
  }
}
