import {expect} from 'chai'
import {markOf} from '../../../src/domain/backup/autopilot-mark.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('the newest backup of a guest', () => {
  let cluster: TestCluster
  beforeEach(async () => {
    cluster = await startCluster()
  })
  afterEach(() => cluster.stop())

  async function run(line: string, ...words: string[]) {
    const {exitCode, stderr, stdout} = await cluster.run(['proxmox', ...line.split(' '), ...words, '--json'])
    expect(exitCode, stdout + stderr).to.equal(0)
    return {stderr, result: JSON.parse(stdout)}
  }

  async function backUp(storage: string, notes = '{{guestname}}'): Promise<string> {
    await cluster.simulator.advance(60)
    await run(`backup run 103 --storage ${storage} --notes`, notes)
    return (await run('backup show 103')).result.volume
  }

  async function expectAfterDeletion(newestFirst: readonly string[]): Promise<void> {
    await run('vm delete 103 --yes')
    const listed: {volume: string}[] = (await run('backup list scratch')).result
    expect(listed.map(({volume}) => volume)).to.deep.equal(newestFirst)
    expect((await run('backup restore scratch --as clone --dry-run')).result.source.volume).to.equal(newestFirst[0])
  }

  it('list and restore find a deleted guest that only the autopilot has backed up', async () => {
    await expectAfterDeletion([await backUp('nas', `{{guestname}} ${markOf('20260102-030405-abcd', 'service')}`)])
  })

  it('list and restore include backups with any notes, but not those of a later guest with the VMID', async () => {
    const older = await backUp('nas')
    const newer = await backUp('nas', 'before-upgrade')
    const guests = cluster.simulator.world.store.of('guests')
    guests.update(103, {config: {...guests.get(103)!.config, name: 'successor'}})
    await backUp('nas')
    await backUp('nas', 'before-upgrade')
    await expectAfterDeletion([newer, older])
  })

  it('every command that chooses a backup names an offline storage once', async () => {
    const older = await backUp('local')
    await backUp('nas')
    await cluster.simulator.faults.add({kind: 'storage-offline', storage: 'nas'})
    for (const command of [
      'show',
      'config',
      'restore --as clone --storage local-lvm --dry-run',
      'delete --dry-run',
      'protect',
    ]) {
      const {stderr} = await run(`backup ${command} scratch@latest`)
      expect(stderr.match(/nas on pve1 may have newer backups/g), command).to.have.length(1)
    }

    expect((await run('backup show', older)).stderr).to.equal('')
  })

  it('a disabled storage is named when a backup is chosen', async () => {
    await backUp('local')
    await run('storage disable nas --yes')
    expect((await run('backup show scratch')).stderr).to.contain('nas may have newer backups')
  })
})
