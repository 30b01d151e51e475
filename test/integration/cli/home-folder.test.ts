import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('a ~ that no shell has expanded', () => {
  const homelab = useHomelab({shared: true})

  it('export and diff read ~ in a flag as the home folder', async () => {
    await homelab.run('export --to=~/lab')
    expect(fs.readdirSync(path.join(homelab.folder.path, 'home/lab'))).not.to.deep.equal([])
    await homelab.run('diff -f ~/lab')
  })

  it('an upload reads ~ in its argument as the home folder', async () => {
    homelab.folder.write('home/rescue.iso', 'data')
    await homelab.run('iso upload ~/rescue.iso --node pve1 --dry-run')
  })

  it('a value from @FILE reads ~ as the home folder', async () => {
    homelab.folder.write('home/notes.md', 'notes')
    await homelab.run('vm set git description=@~/notes.md')
    await homelab.run('vm set git --description @~/notes.md')
    await homelab.run('api put /cluster/options -d description=@~/notes.md')
  })
})
