import {expect} from 'chai'
import type {Document} from '../../../src/domain/resource/resource.js'
import {seededRandom} from '../../helpers/autopilot/inspected-service.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {send} from '../../helpers/resources/resource-lab.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'
import {buildWholeCluster, differencesBetween, rawCluster} from '../../helpers/resources/whole-cluster.js'
import {edited, invented} from './random-edits.js'

/** The number of applied edits per release. `EDITS=100` is the long run, and `SEED` gives other edits. */
const EDITS = Number(process.env['EDITS'] ?? 10)
const SEED = Number(process.env['SEED'] ?? 1)

/** The volumes of all guests, and the MAC address of each NIC. */
async function identities(cluster: TestCluster) {
  const volumes: string[] = []
  for (const {node, storage} of await send(cluster, 'GET /cluster/resources', {type: 'storage'})) {
    if (!['local-lvm', 'nas', 'tank'].includes(storage)) continue

    for (const {volid} of await send(cluster, `GET /nodes/${node}/storage/${storage}/content`)) {
      volumes.push(`${node} ${volid}`)
    }
  }

  const addresses = new Map<string, string>()
  for (const {node, type, vmid} of await send(cluster, 'GET /cluster/resources', {type: 'vm'})) {
    const {net0} = await send(cluster, `GET /nodes/${node}/${type}/${vmid}/config`)
    addresses.set(vmid, /(\w\w:){5}\w\w/.exec(net0 ?? '')?.[0] ?? '')
  }

  return {volumes, addresses: [...addresses].filter(([, address]) => address !== '').map(String)}
}

/** True if the plan of `undo` has named the resource of a difference, and for a guest also the setting. */
function isNamed(difference: string, notUndone: readonly string[]): boolean {
  const [, vmid, key = ''] = /\/(\d+)\/config (\w+)/.exec(difference) ?? []
  if (vmid !== undefined) return notUndone.some((text) => text.includes(`(${vmid})`) && text.includes(key))
  return notUndone.some((text) => difference.includes(/^\S+ ([^!:]+)/.exec(text)?.[1] ?? text))
}

for (const pveVersion of ['8.4', '9.2'] as const) {
  it(`random edits on ${pveVersion} leave no difference after apply, and undo restores the raw answers`, async function () {
    this.timeout(60_000 + EDITS * 10_000)
    const cluster = await startCluster({pveVersion})
    const folder = new ResourceFolder(cluster)
    const random = seededRandom(SEED * 100 + Number(pveVersion))
    const exported = async (): Promise<Document[]> => (await folder.run(['export', '--json'])).json()
    try {
      await buildWholeCluster(cluster)
      let documents = await exported()
      for (let applied = 0; applied < EDITS;) {
        const guests = documents.filter(({kind}) => kind === 'vm' || kind === 'lxc')
        const chosen = new Set([guests, documents, documents].map((all) => all[Math.floor(random() * all.length)]!))
        const files = [
          ...[...chosen].map((document) => edited(document, random)),
          ...(random() < 0.2 ? [invented(random)] : []),
        ]
        folder.write('edits.json', JSON.stringify(files, undefined, 1))
        const [before, kept] = [await rawCluster(cluster), await identities(cluster)]

        let apply!: Awaited<ReturnType<typeof folder.apply>>
        const writes = await writesDuring(cluster, async () => (apply = await folder.apply()))
        const story = `edit ${applied}\n${JSON.stringify(files)}\n${apply.stderr}${apply.stdout}`
        if (writes.length === 0) {
          expect(apply.exitCode, story).to.be.oneOf([0, 2, 5, 8])
          continue
        }

        applied++
        expect(apply.exitCode, story).to.equal(0)
        expect((await folder.diff()).exitCode, story).to.equal(0)
        expect((await identities(cluster)).addresses, story).to.include.members(kept.addresses)

        const undo = await folder.run(['undo', '--yes', '--json'])
        const {changed, notUndone} = undo.json()
        const isImpossible = changed === false && notUndone.length > 0
        expect(undo.exitCode, story + undo.stderr + undo.stdout).to.equal(isImpossible ? 8 : 0)
        // Proxmox VE remembers for good that a built-in notification entry was changed once.
        const left = differencesBetween(before, await rawCluster(cluster)).filter(
          (line) => !line.includes('modified-builtin'),
        )
        expect(left.filter((line) => !isNamed(line, notUndone)).join('\n'), story + undo.stderr).to.equal('')
        const now = await identities(cluster)
        expect(now.volumes, story).to.include.members(kept.volumes)
        expect(now.addresses, story).to.include.members(kept.addresses)
        if (left.length > 0) documents = await exported()
      }
    } finally {
      folder.remove()
      await cluster.stop()
    }
  })
}
