import fs from 'node:fs'
import {expect} from 'chai'
import {startCluster} from '../../helpers/proxmox/cluster.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'
import {differencesBetween, rawCluster} from '../../helpers/resources/whole-cluster.js'

/** Resources of every stage that depend on each other. A new guest with rules may not start before the cluster's firewall. */
const FILES = `
- {kind: group, name: family}
- {kind: user, name: ann@pve, groups: [family]}
- {kind: user, name: auditor@pve, absent: true}
- {kind: node, name: pve1, timeZone: UTC}
- {kind: interface, name: vmbr1, node: pve1, type: bridge, autostart: true}
- {kind: sdn-zone, name: lab, type: simple}
- {kind: storage, name: files, type: dir, path: /srv/files, content: [images, backup]}
- {kind: pool, name: home, storages: [files]}
- kind: vm
  name: web
  node: pve1
  template: ubuntu-22.04
  pool: home
  disks: {scsi0: {size: 5GiB}, scsi1: {storage: files, size: 1GiB}}
  nets: {net0: {bridge: vmbr1, mac: 'BC:24:11:00:01:20'}}
  firewall: {enabled: true, rules: [{direction: in, action: ACCEPT, source: dc/office}]}
- {kind: vm, name: app, node: pve1, template: ubuntu-22.04, nets: {net0: {bridge: vmbr1, mac: 'BC:24:11:00:01:21'}}, start: true}
- {kind: vm, name: db, cores: 2, disks: {scsi0: {size: 65GiB, storage: files}}}
- {kind: acl, name: /pool/home, groups: {family: [PVEVMUser]}}
- {kind: backup-job, name: nightly, schedule: daily, storage: files, pool: home}
- kind: firewall
  name: cluster
  aliases: {office: {address: 192.0.2.0/24}}
  rules: [{direction: in, action: ACCEPT, macro: SSH}, {direction: in, action: DROP}]
`

/** `STEP=4` tries only every fourth write. */
const STEP = Number(process.env['STEP'] ?? 1)

const GONE = {status: 400, reason: 'the client is gone', body: ''}

it('apply reaches the same state if it dies at any of its write requests and runs again', async function () {
  this.timeout(600_000)
  const cluster = await startCluster({pveVersion: '9.2'})
  const folder = new ResourceFolder(cluster).write('all.yaml', FILES)
  async function applyAll() {
    const {exitCode, stderr, stdout} = await folder.apply()
    expect(exitCode, stderr + stdout).to.equal(0)
    // Every clone gets a random UUID.
    return JSON.parse(JSON.stringify(await rawCluster(cluster)).replaceAll(/uuid=[\w-]+/g, 'uuid'))
  }

  try {
    let expected: unknown
    const writes = await writesDuring(cluster, async () => (expected = await applyAll()))
    expect(writes.length).to.be.above(20)
    for (const [index, request] of [...writes.entries()].filter(([position]) => position % STEP === 0)) {
      await cluster.simulator.reset()
      fs.rmSync(`${folder.configDir}/state`, {recursive: true})
      // The server carries out the request, but nothing arrives afterwards: no answer, no cleanup, no further read.
      let count = 0
      cluster.intercept = ({method}) => {
        if (count > index) return {answer: GONE}
        return method !== 'GET' && ++count > index ? {replace: GONE} : undefined
      }

      expect((await folder.apply()).exitCode, request).not.to.equal(0)
      cluster.intercept = undefined
      expect(differencesBetween(expected, await applyAll()).join('\n'), `after ${request}`).to.equal('')
    }
  } finally {
    folder.remove()
    await cluster.stop()
  }
})
