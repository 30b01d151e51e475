import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {NEW_NODE, OLD_CLUSTER} from '../helpers/autopilot/fire/clusters.js'
import {Site} from '../helpers/autopilot/fire/site.js'
import {removeFolder} from '../helpers/files/remove-folder.js'
import {send} from '../helpers/resources/resource-lab.js'

describe('a recovery that is killed while Proxmox VE restores a guest', () => {
  const env = {PATH: process.env['PATH']}
  let folder: string
  let site: Site | undefined
  const at = (name: string): string => path.join(folder, name)

  before(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-recover-resume-'))
  })
  after(async () => {
    await site?.destroy()
    removeFolder(folder)
  })

  it('reuses the archive on the node, deletes it in the end, and keeps the node limit of the backup storage', async () => {
    site = await Site.start(OLD_CLUSTER, at('old'), env)
    await send(site.cluster, 'PUT /storage/nas', {nodes: 'pve1,pve2'})
    const backup = {root: at('old/backups'), storage: 'nas', copies: [{name: 'usb', root: at('usb')}]}
    const config = JSON.stringify({backup, services: [{name: 'jellyfin', type: 'lxc'}]})
    fs.writeFileSync(path.join(site.home, '.config/homelab/homelab-autopilot.yaml'), config)
    await site.must(['autopilot', 'backup', 'run'])
    await site.must(['autopilot', 'recovery-kit', '--yes', '--to', at('kit')])
    await site.destroy()

    const nodes = [{...NEW_NODE.nodes[0]!, missingPaths: ['/mnt/films']}]
    const rebuilt = await Site.start({...NEW_NODE, nodes}, at('new'), env)
    site = rebuilt
    const arrivals: string[] = []
    let isKilled = false
    rebuilt.onRequest = (request, arrived) => {
      arrivals.push(...arrived)
      if (isKilled || !request.path.includes('vzrestore')) return

      isKilled = true
      rebuilt.kill()
    }

    const recover = ['autopilot', 'recover', '--kit', at('kit'), '--yes', '--json']
    const first = await rebuilt.run(recover)
    expect(first.exitCode, first.stdout + first.stderr).to.equal(null)
    expect(rebuilt.archives.names()).to.have.length(1)

    // An attempt that cannot list the storage with the archive must not download it to another one.
    const {intercept} = rebuilt.cluster
    const answer = {status: 500, reason: "storage 'nas' is not online", body: '{"data":null}'}
    rebuilt.cluster.intercept = (request, ...rest) =>
      intercept?.(request, ...rest) ?? (request.path.endsWith('/storage/nas/content') ? {answer} : undefined)
    expect((await rebuilt.run(recover)).exitCode).not.to.equal(0)
    rebuilt.cluster.intercept = intercept
    const {exitCode, stdout: report} = await rebuilt.run(recover)
    expect(arrivals).to.have.length(1)
    expect(rebuilt.archives.names()).to.deep.equal([])

    expect(await send(rebuilt.cluster, 'GET /storage/nas')).to.include({nodes: 'phoenix'})
    expect(exitCode, report).to.equal(9)
    expect(JSON.parse(report).services[0].status).to.equal('partial')
    expect(report).to.contain('is restored without mp0: /mnt/films does not exist')
    const restored = await send(rebuilt.cluster, 'GET /nodes/phoenix/lxc/200/config')
    expect(restored).to.include({mp1: '/mnt/music,mp=/music,ro=1'}).and.not.have.property('mp0')
  })
})
