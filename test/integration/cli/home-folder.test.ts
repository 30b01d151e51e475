import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('a ~ that no shell has expanded', () => {
  let cluster: TestCluster
  let folder: ConfigFolder

  before(async () => {
    cluster = await startCluster()
    folder = new ConfigFolder()
  })

  after(async () => {
    await cluster.stop()
    folder.remove()
  })

  async function run(line: string): Promise<void> {
    const options = {configDir: folder.path, env: {HOME: path.join(folder.path, 'home')}}
    const {exitCode, stderr} = await cluster.run(['proxmox', ...line.split(' ')], options)
    expect(exitCode, stderr).to.equal(0)
  }

  it('export and diff read ~ in a flag as the home folder', async () => {
    await run('export --to=~/lab')
    expect(fs.readdirSync(path.join(folder.path, 'home/lab'))).not.to.deep.equal([])
    await run('diff -f ~/lab')
  })

  it('an upload reads ~ in its argument as the home folder', async () => {
    folder.write('home/rescue.iso', 'data')
    await run('iso upload ~/rescue.iso --node pve1 --dry-run')
  })

  it('a value from @FILE reads ~ as the home folder', async () => {
    folder.write('home/notes.md', 'notes')
    await run('vm set git description=@~/notes.md')
    await run('vm set git --description @~/notes.md')
    await run('api put /cluster/options -d description=@~/notes.md')
  })
})
