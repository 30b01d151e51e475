import {expect} from 'chai'
import {backupTestLab, type BackupTestLab} from '../../helpers/backup/backup-test-lab.js'

describe('a restore that fails on the data', () => {
  let lab: BackupTestLab
  // Tasks advance the simulator's clock, and backups from the future are not ranked by their date.
  const runtime = {now: () => Date.now() + 3_600_000}
  const run = (line: string) => lab.cluster.run(['proxmox', ...line.split(' ')], {configDir: lab.folder.path, runtime})
  const restore = () => run('backup restore db --as db-copy --yes')
  const audit = async (env = {}) => (await lab.run('backup audit db --json', env)).stdout
  async function backUp(): Promise<void> {
    await lab.cluster.simulator.advance(5)
    await lab.given('backup run db --storage nas')
  }

  beforeEach(async () => {
    lab = await backupTestLab()
    await backUp()
    await lab.cluster.simulator.faults.add({kind: 'backup-damage', vmid: 100})
  })
  afterEach(() => lab.stop())

  it('shows in an audit through another address', async () => {
    await restore()
    const {port} = new URL(lab.cluster.simulator.url)
    expect(await audit({HOMELAB_ENDPOINTS: `https://localhost:${port}`})).to.contain('test-failed')
  })

  it('is a problem until a later backup passes a test, even if it fails again', async () => {
    const {volume} = JSON.parse(await audit()).guests[0].newest
    await restore()
    await backUp()
    expect(await audit()).to.contain('db: a restore failed: the task log says')
    await run('backup test db --yes')
    expect((await run(`backup restore ${volume} --as db-old --yes --json`)).json().error.code).to.equal('task-failed')
    expect(await audit()).to.not.contain('test-failed')
  })
})
