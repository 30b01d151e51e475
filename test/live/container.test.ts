import {randomBytes} from 'node:crypto'
import {expect} from 'chai'
import {runProcess} from '../helpers/cli/run-process.js'
import {IS_SIMULATED, liveSetting, liveTarget, type LiveTarget} from './target.js'

const TEMPLATE = liveSetting('TEMPLATE') ?? 'debian-12'
const STORAGE = liveSetting('STORAGE') ?? 'local-lvm'
const BACKUP_STORAGE = liveSetting('BACKUP_STORAGE') ?? 'local'

describe(`the life of a container on ${IS_SIMULATED ? 'the simulator' : liveSetting('ENDPOINTS')}`, function () {
  this.timeout('20m')
  this.bail(true)

  // Commands name guests only by these random names, so they cannot reach a guest that the test did not create.
  const original = `homelab-live-${randomBytes(6).toString('hex')}`
  const restored = `${original}-restored`
  let target: LiveTarget | undefined
  let backup: string

  async function homelab(line: string, exitCodes = [0]) {
    const {exitCode, stderr, stdout} = await runProcess(['proxmox', ...line.split(' '), '--json'], target!.env)
    expect(exitCode, `homelab proxmox ${line}\n${stdout}${stderr}`).to.be.oneOf(exitCodes)
    return JSON.parse(stdout)
  }

  async function ownGuests(): Promise<string[]> {
    const guests: {name: string}[] = await homelab('lxc list')
    return guests.map(({name}) => name).filter((name) => name === original || name === restored)
  }

  // The VMID is no proof: an earlier guest with the same VMID may have left backups.
  async function ownBackups(): Promise<string[]> {
    const backups: {volume: string; notes?: string}[] = await homelab(`backup list --storage ${BACKUP_STORAGE}`)
    return backups.filter(({notes}) => notes === original).map(({volume}) => volume)
  }

  async function cleanUp(): Promise<void> {
    for (const volume of await ownBackups()) await homelab(`backup delete ${volume} --yes`)

    for (const name of await ownGuests()) await homelab(`lxc delete ${name} --force --yes`)
  }

  before(async () => void (target = await liveTarget()))
  after(async () => {
    if (target !== undefined) await cleanUp().finally(() => target?.stop())
  })

  it('a container is created and starts', async () => {
    await homelab(`lxc create ${original} ${TEMPLATE} --storage ${STORAGE} --disk-size 2GiB --tag before --start`)
    expect(await homelab(`lxc show ${original}`)).to.include({status: 'running'})
  })

  it('a rollback returns the container to its snapshot', async () => {
    await homelab(`snapshot create ${original} clean`)
    await homelab(`lxc tag add ${original} after`)
    await homelab(`snapshot rollback ${original} clean --yes`)
    expect((await homelab(`lxc show ${original}`)).tags).to.deep.equal(['before'])
  })

  it('the container is backed up', async () => {
    await homelab(`backup run ${original} --storage ${BACKUP_STORAGE} --notes ${original}`)
    const backups = await ownBackups()
    expect(backups).to.have.length(1)
    backup = backups[0]!
  })

  it('the audit finds the backup', async () => {
    // Whether the audit finds problems depends on the jobs and storages of the node.
    const {guests} = await homelab(`backup audit ${original}`, [0, 10])
    expect(guests[0].newest).to.include({volume: backup})
  })

  it('the backup boots in a test, which leaves no guest behind', async () => {
    const {results} = await homelab(`backup test ${original} --storage ${STORAGE} --exec hostname --yes`)
    expect(results[0]).to.include({result: 'booted'})
    expect(await homelab(`lxc list -l name=test-${original}`)).to.deep.equal([])
  })

  it('the backup is restored as a second container, which starts', async () => {
    await homelab(`backup restore ${backup} --as ${restored} --storage ${STORAGE} --start`)
    expect(await homelab(`lxc show ${restored}`)).to.include({status: 'running'})
  })

  it('both containers and the backup are deleted', async () => {
    await cleanUp()
    expect(await ownGuests()).to.deep.equal([])
    expect(await ownBackups()).to.deep.equal([])
  })
})
