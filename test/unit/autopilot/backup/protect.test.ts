import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {knownBackups} from '../../../../src/autopilot/backup/lookup.js'
import {protectBackup} from '../../../../src/autopilot/backup/protect.js'
import {JobLab, MIB} from '../../../helpers/autopilot/job-lab.js'
import {expectOk} from '../../../helpers/result.js'

describe('protected backups', () => {
  let lab: JobLab
  let run: string

  async function protect(isProtected: boolean): Promise<void> {
    const {service} = lab.target()
    const backup = knownBackups(lab.autopilot, lab.target()).find((known) => known.run === run)!
    expectOk(await protectBackup(lab.autopilot, {service, backup, isProtected, isDryRun: false}))
  }

  async function loseData(): Promise<void> {
    lab.source().contents = {sizeBytes: MIB}
    await lab.night()
  }

  const flaggedRuns = (): string[] =>
    lab.primary.replicas.filter(({isProtected}) => isProtected).map(({receipt}) => receipt.run)

  beforeEach(async () => {
    lab = await JobLab.create()
    lab.stateFolder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-protect-'))
    lab.primary.isProxmox = true
    lab.addCopies()
    run = (await lab.night()).run
    await protect(true)
  })

  afterEach(() => fs.rmSync(lab.stateFolder!, {recursive: true}))

  it("the end of a finding leaves Proxmox's flag on a protected backup", async () => {
    await loseData()
    expectOk(lab.acknowledge(lab.findings()[0]!.id))
    await lab.nights(3)
    expect(flaggedRuns()).to.deep.equal([run])
    expect(lab.usb.runs('db')).to.include(run)
  })

  it("a released backup keeps Proxmox's flag until its finding ends", async () => {
    await loseData()
    await protect(false)
    expect(flaggedRuns()).to.deep.equal([run])
    expectOk(lab.acknowledge(lab.findings()[0]!.id))
    await lab.night()
    expect(lab.primary.runs('db')).not.to.include(run)
  })

  it('a full destination keeps a protected backup, and its advice says how to release it', async () => {
    await lab.nights(2)
    lab.primary.capacity = 3
    const [result] = (await lab.night()).results
    expect(String(result?.ok === false && result.error.hint)).to.match(/backup protect db --backup \S+ --off/)
    expect(lab.primary.runs('db')).to.include(run)
  })

  it('the deletion of a protected copy by someone else is reported, even if the copy had expired', async () => {
    await lab.nights(3)
    lab.usb.replicas.shift()
    await lab.scan()
    expect(lab.findingKinds()).to.deep.equal(['history-deleted'])
  })
})
