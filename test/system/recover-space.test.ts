import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {NEW_NODE, OLD_CLUSTER} from '../helpers/autopilot/fire/clusters.js'
import {Site} from '../helpers/autopilot/fire/site.js'
import {removeFolder} from '../helpers/files/remove-folder.js'

describe('the space for the archive of a guest that comes from a copy', () => {
  const env = {PATH: process.env['PATH']}
  let folder: string
  let site: Site
  let archiveBytes: number
  const at = (name: string): string => path.join(folder, name)
  const recover = (flag: string) => site.run(['autopilot', 'recover', '--kit', at('kit'), flag])

  function resizeLocal(totalBytes: number): void {
    const storages = site.cluster.simulator.world.store.of('storages')
    storages.put('local', {...storages.get('local')!, totalBytes})
  }

  before(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-recover-space-'))
    site = await Site.start(OLD_CLUSTER, at('old'), env)
    const backup = {root: at('backups'), storage: 'nas', copies: [{name: 'usb', root: at('usb')}]}
    const config = JSON.stringify({backup, services: [{name: 'adguard', type: 'lxc'}]})
    fs.writeFileSync(path.join(site.home, '.config/homelab/homelab-autopilot.yaml'), config)
    archiveBytes = JSON.parse(await site.must(['autopilot', 'backup', 'run', '--json'])).results[0].sizeBytes
    await site.must(['autopilot', 'recovery-kit', '--yes', '--to', at('kit')])
    await site.destroy()

    // A recovery leaves existing storages alone, so only `local` can take an archive.
    const disabled = OLD_CLUSTER.storages!.filter(
      ({content, storage}) => content.includes('backup') && storage !== 'local',
    ).map((storage) => ({...storage, enabled: 0 as const}))
    site = await Site.start({...NEW_NODE, storages: [...NEW_NODE.storages!, ...disabled]}, at('new'), env)
  })
  after(async () => {
    await site.destroy()
    removeFolder(folder)
  })

  it('plans name a storage that is too small, and a storage with a tenth to spare takes the archive', async () => {
    resizeLocal(archiveBytes)
    const planned = await recover('--dry-run')
    expect(planned.stdout + planned.stderr).to.match(/storage "local" has .* free on node phoenix/)

    const arrivals: string[] = []
    site.onRequest = (_request, arrived) => arrivals.push(...arrived)
    resizeLocal(Math.ceil(archiveBytes * 1.1))
    const recovered = await recover('--yes')
    expect(arrivals.join(), recovered.stdout + recovered.stderr).to.match(/^local:vzdump-lxc-[\d_-]+\.tar\.zst$/)
    expect(await site.must(['proxmox', 'lxc', 'list'])).to.contain('adguard')

    resizeLocal(archiveBytes)
    const refused = await site.run(['autopilot', 'restore', 'adguard', '--from', 'usb', '--as', 'old', '--dry-run'])
    expect(refused.stderr).to.match(/no storage has space .* storage "local" has/)
  })
})
