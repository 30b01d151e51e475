import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('words and flags that are easy to misread', () => {
  const homelab = useHomelab()

  it('--disk on a clone names --disk-size', async () => {
    const create = async (line: string) => (await homelab.run(`vm create web ${line} --dry-run`)).stderr
    expect(await create('ubuntu-22.04 --disk 40')).to.contain('--disk-size')
    expect(await create('--empty --disk 40')).not.to.contain('--disk-size')
  })

  it('snapshot delete with --all refuses the name of a guest, unless a snapshot has it too', async () => {
    await homelab.run('snapshot create db scratch clean')
    const {stderr} = await homelab.run('snapshot delete db clean --all --yes', {exitCode: 2})
    expect(stderr).to.contain('homelab proxmox snapshot delete db clean')
    expect((await homelab.run('snapshot list scratch')).stdout).to.contain('clean')

    await homelab.run('snapshot create scratch --name db')
    await homelab.run('snapshot delete db clean -l name=scratch --yes')
  })
})
