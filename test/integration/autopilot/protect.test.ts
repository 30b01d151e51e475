import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {useHomelab} from '../../helpers/fixture.js'

const FILE = 'homelab-autopilot.yaml'

interface Row {
  id: string
  run: string
  place?: string
  heldBy?: string[]
}

describe('autopilot backup protect', () => {
  const homelab = useHomelab({cluster: 'manual', loggedIn: false})
  const at = (name: string): string => path.join(homelab.folder.path, name)
  const list = (name = 'photos'): Promise<Row[]> => homelab.json(`autopilot backup list ${name}`)
  const backUp = (flags = '') => homelab.run(`autopilot backup run photos ${flags}`)
  const loseState = (): void => fs.rmSync(at('state'), {recursive: true})
  const placesOf = async (run: string, name?: string): Promise<string[]> =>
    (await list(name)).filter((row) => row.run === run).map(({place = 'primary'}) => place)
  const editConfig = (before: string, after: string) =>
    homelab.folder.write(FILE, homelab.folder.read(FILE).replace(before, after))
  let first: Row

  beforeEach(async () => {
    homelab.folder.write(
      FILE,
      `state_dir: ${at('state')}\nbackup:\n  root: ${at('backups')}\n  retention: {keep_last: 1}\n`,
    )
    homelab.folder.write('photos/cat.txt', 'a cat')
    await homelab.run(`autopilot add folder ${at('photos')}`)
    await backUp()
    first = (await list())[0]!
    expect(await homelab.json('autopilot backup protect photos')).to.include({id: first.id, changed: true})
  })

  it('a protected backup reaches a later destination, and stays at both until it is released', async () => {
    fs.mkdirSync(at('usb'))
    await homelab.run(`autopilot add copy ${at('usb')} --name usb --removable`)
    editConfig('name: usb,', 'name: usb, retention: {keep_last: 1},')
    expect(await homelab.json('autopilot backup protect photos')).to.include({changed: false})
    await homelab.run('autopilot backup protect photos --off --dry-run')
    await backUp()
    await backUp()
    expect(await placesOf(first.run)).to.deep.equal(['primary', 'usb'])
    expect((await homelab.run('autopilot backup list -o table')).stdout).to.contain('protected')
    expect((await homelab.run('autopilot backup protect photos --off')).stderr).to.contain(first.id)

    await homelab.run(`autopilot backup protect photos --backup ${first.id} --from usb --off`)
    await backUp()
    expect(await placesOf(first.run)).to.deep.equal([])
  })

  it('a protection survives the loss of the state folder before the next backup', async () => {
    loseState()
    await backUp()
    expect(await placesOf(first.run)).to.deep.equal(['primary'])
  })

  it('without bundles, says that a recovery would lose a protection, until a backup has stored it', async () => {
    editConfig('backup:', 'backup:\n  export_cluster: false')
    const protect = () => homelab.run(`autopilot backup protect photos --backup ${first.id}`)
    expect((await protect()).stderr).to.contain('homelab autopilot backup run photos')
    await backUp()
    expect((await protect()).stderr).not.to.contain('backup run')
  })

  it('a protection survives a lost database, a lost state folder and a new name', async () => {
    fs.rmSync(at('state/autopilot.db'))
    await backUp()
    loseState()
    await backUp()
    await homelab.run('autopilot rename photos pictures')
    await homelab.run('autopilot backup run pictures')
    expect(await placesOf(first.run, 'pictures')).to.deep.equal(['primary'])
  })

  it('the metadata of an older backup does not undo a release', async () => {
    await backUp('--protect')
    const second = (await list())[0]!
    await homelab.run(`autopilot backup protect photos --backup ${second.id} --off`)
    editConfig('keep_last: 1', 'keep_last: 2')
    await backUp()
    loseState()
    expect((await list()).map(({heldBy}) => heldBy)).to.deep.equal([undefined, undefined, ['protected']])
  })

  it('nothing is pruned while the file of protections is damaged', async () => {
    homelab.folder.write('state/protected-backups.json', '[{')
    expect((await backUp()).stdout).to.contain('protected-backups.json')
    await homelab.run('autopilot backup protect photos', {exitCode: EXIT_CODES.refused})
    expect(await placesOf(first.run)).to.deep.equal(['primary'])
  })

  it('remove --delete-backups names the protected backups', async () => {
    const {stdout} = await homelab.run('autopilot remove photos --delete-backups --dry-run -o table')
    expect(stdout).to.contain(`including the protected ${first.id}`)
  })
})
