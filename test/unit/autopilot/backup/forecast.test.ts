import fs from 'node:fs'
import os from 'node:os'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import sinon from 'sinon'
import {downloadLines, forecastDestinations} from '../../../../src/autopilot/backup/forecast.js'
import {StorageEstimates} from '../../../../src/autopilot/destinations/estimate/storage.js'
import {RepositoryFolder} from '../../../../src/autopilot/destinations/restic/folder.js'
import {JobLab, MIB, RUN_OPTIONS, serviceNamed} from '../../../helpers/autopilot/job-lab.js'

describe('the forecast for destinations', () => {
  let lab: JobLab
  let freeBytes: number
  const findings = () => lab.autopilot.catalog.openFindings().filter(({code}) => code === 'low-space')

  beforeEach(async () => {
    lab = await JobLab.create()
    lab.primary.traits = {folder: os.tmpdir()}
    lab.configure({services: [serviceNamed('photos', {type: 'generic'})]})
    lab.configureBackup({root: os.tmpdir(), retention: {last: 10}})
    freeBytes = 500 * MIB
    sinon.stub(fs, 'statfsSync').callsFake(() => ({bavail: freeBytes, bsize: 1}) as never)
  })
  afterEach(() => sinon.restore())

  it('opens one warning after a first backup if the archives will not fit, and resolves it when they will', async () => {
    await lab.night()
    const [opened] = findings()
    expect(opened).to.include({severity: 'warning'})
    expect(opened?.message).to.contain('needs about 1.1 GiB, but only 600 MiB are available')
    expect(opened?.advice).to.contain('backend: restic')
    await lab.night()
    expect(findings().map(({id}) => id)).to.deep.equal([opened?.id])

    freeBytes = 5000 * MIB
    await lab.night()
    expect(findings()).to.deep.equal([])
    freeBytes = 0
    await lab.night()
    expect(findings()).to.deep.equal([])
  })

  it('a copy run resolves the warning about its destination, but only once the copies will fit', async () => {
    lab.usb.traits = {folder: os.tmpdir()}
    lab.addCopies()
    await lab.scan()
    await lab.night()
    const isReportedAfterCopy = async () => {
      await lab.copies.start([lab.target('photos@usb')], RUN_OPTIONS)
      return findings().some(({destination}) => destination === 'usb')
    }

    expect(await isReportedAfterCopy()).to.equal(true)
    freeBytes = 5000 * MIB
    expect(await isReportedAfterCopy()).to.equal(false)
  })

  it('the warning about the backup folder does not concern Proxmox guests', async () => {
    lab.configure({services: [...lab.settings.services, serviceNamed('db')]})
    await lab.night()
    expect(lab.status('photos').findings).to.have.length(1)
    expect(lab.status('db').findings).to.equal(undefined)
  })

  it('opens no notice if the backups share their data', async () => {
    lab.primary.traits = {folder: os.tmpdir(), isPooled: true}
    await lab.night()
    expect(findings()).to.deep.equal([])
  })

  it('the deduplication ratio is only reported for a measured restic repository', async () => {
    const scan = sinon.stub(RepositoryFolder.prototype, 'scan')
    scan.returns(ok([{id: 'pack', kind: 'data', changedAt: 0, sizeBytes: 80 * MIB}]))
    const ratios = async (isQuick = false) => {
      const estimate = await new StorageEstimates(lab.autopilot).all([], {isQuick, signal: lab.autopilot.signal})
      return estimate.deduplication?.map(({ratio}) => ratio)
    }

    lab.configureBackup({backend: 'restic'})
    expect(await ratios(), 'no backups').to.equal(undefined)
    await lab.night()
    await lab.night()
    expect(await ratios()).to.deep.equal([2.5])
    expect(await ratios(true), 'quick').to.equal(undefined)
    scan.returns(ok([]))
    expect(await ratios(), 'empty').to.equal(undefined)
  })

  it('shows the monthly download of a remote repository, which follows read_back', async () => {
    lab.usb.traits = {isPooled: true}
    lab.addCopies({}, {readBack: {share: 0.5}})
    const lines = async () => downloadLines(await forecastDestinations(lab.autopilot))
    expect(String((await lines())[0])).to.contain('homelab autopilot estimate')
    await lab.night()
    // Half of 100 MiB, and 0.2 MiB of assumed changes on each of 30 nights.
    expect((await lines())[0]).to.contain('usb: verification downloads about 56 MiB per month')
  })
})
