import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {OTHER_VM} from '../../helpers/guests/other-identity.js'
import {lab} from '../../helpers/placement/lab.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const GUESTS = 32
/** Fewer than there are guests, so that a single request per guest exceeds it. */
const MAX_REQUESTS = 30
const FULL_LISTING = /\/storage\/nas\/content\?content=backup$/

describe('API requests of the autopilot', () => {
  let cluster: TestCluster
  let home: string
  /** Requests that match it get no answer. */
  let failing: RegExp | undefined

  beforeEach(async () => {
    const fixture = lab(GUESTS, (guest) => {
      const smbios1 = `uuid=11111111-2222-4333-8444-55555555${guest.vmid}`
      const scsi0 = `local-lvm:vm-${guest.vmid}-disk-0,size=1G`
      // The storage of the demo cluster is not available on the third node.
      const node = guest.node === 'pve3' ? 'pve2' : guest.node
      return {...guest, node, config: {...guest.config, smbios1, scsi0}}
    })
    cluster = await startCluster({fixture})
    failing = undefined
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-requests-'))
    const config = {backup: {storage: 'nas', retention: {keep_last: 1}}, guests: 'all'}
    fs.writeFileSync(path.join(home, 'homelab-autopilot.yaml'), JSON.stringify(config))
  })

  afterEach(async () => {
    await cluster.stop()
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  })

  async function autopilot(...argv: string[]) {
    const paths: string[] = []
    cluster.intercept = (request, query) => {
      const sent = `${request.path}?${query}`
      paths.push(sent)
      return failing?.test(sent) === true ? {drop: 'before'} : undefined
    }

    const options = {configDir: home, env: {HOMELAB_POLL_INTERVAL: '5ms'}}
    const {exitCode, json} = await cluster.run(['autopilot', ...argv, '--json'], options)
    return {exitCode, result: json(), paths}
  }

  async function servicesWithBackup(): Promise<string[]> {
    const rows = (await autopilot('status')).result as {name: string; backup: string}[]
    return rows.filter(({backup}) => backup === 'ok').map(({name}) => name)
  }

  it('the number of requests for status, backup list and a dry run does not grow with the number of guests', async () => {
    // The first status after a change also runs the audit, which reads each guest.
    await autopilot('status')
    expect((await autopilot('status')).paths).to.have.length.at.most(MAX_REQUESTS)
    expect((await autopilot('backup', 'run')).exitCode).to.equal(0)
    await autopilot('status')

    for (const argv of [['status'], ['backup', 'list'], ['backup', 'run', '--dry-run']]) {
      const {exitCode, paths} = await autopilot(...argv)
      expect(exitCode, argv.join(' ')).to.equal(0)
      expect(paths, argv.join(' ')).to.have.length.at.most(MAX_REQUESTS)
    }

    const nextRun = await autopilot('backup', 'run')
    expect(nextRun.exitCode).to.equal(0)
    // One listing before the backups, and two for the audit that follows them.
    expect(nextRun.paths.filter((sent) => FULL_LISTING.test(sent))).to.have.length(3)
  })

  it('backups are listed per guest if the listing of the whole storage fails', async () => {
    await autopilot('backup', 'run', 'lab-1000', 'lab-1020')
    failing = FULL_LISTING
    expect(await servicesWithBackup()).to.have.members(['lab-1000', 'lab-1020'])
  })

  it('a failing storage is not queried again for each guest, but is queried by the next status', async () => {
    await autopilot('backup', 'run', 'lab-1000', 'lab-1020')
    failing = /\/storage\/nas\/content/
    const {exitCode, paths} = await autopilot('status')
    expect(exitCode).not.to.equal(0)
    expect(new Set(paths.flatMap((sent) => /vmid=\d+/.exec(sent) ?? [])).size).to.equal(1)

    failing = undefined
    expect(await servicesWithBackup()).to.have.members(['lab-1000', 'lab-1020'])
  })

  it('status distinguishes a renamed guest from a replaced one with shared requests', async () => {
    await autopilot('status')
    await autopilot('backup', 'run', 'lab-1010', 'lab-1020')
    const guests = cluster.simulator.world.store.of('guests')
    guests.update(1010, {config: {...guests.get(1010)!.config, name: 'renamed'}})
    guests.update(1020, {config: {...guests.get(1020)!.config, name: 'replaced', ...OTHER_VM}})

    const rows = (await autopilot('status')).result as {name: string; backup: string}[]
    const states = Object.fromEntries(rows.map(({backup, name}) => [name, backup]))
    expect(states).to.include({'lab-1010': 'ok', 'lab-1020': 'gone', replaced: 'missing'})
  })
})
