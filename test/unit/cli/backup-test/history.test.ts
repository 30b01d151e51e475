import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {TestFiles} from '../../../../src/cli/backup-test/history.js'
import type {AppEnvironment} from '../../../../src/config/locations.js'
import type {BackupTest} from '../../../../src/domain/restore-test/result.js'
import {backup, hoursAgo} from '../../../helpers/backup/audit-facts.js'
import {backupTest} from '../../../helpers/backup/backup-tests.js'

const CLUSTER = ['https://pve1:8006', 'https://pve2:8006']

describe('the saved results of backup tests', () => {
  let environment: AppEnvironment
  let folder: string
  const record = (changes: Partial<BackupTest> = {}) => new TestFiles(environment, CLUSTER).add(backupTest(changes))
  const results = (endpoints = CLUSTER) => new TestFiles(environment, endpoints).list().map(({result}) => result)

  beforeEach(() => {
    const dataDir = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-results-'))
    environment = {dataDir, env: {}, unique: () => 'unique'} as AppEnvironment
    folder = path.join(dataDir, 'backup-tests')
  })
  afterEach(() => fs.rmSync(environment.dataDir, {recursive: true}))

  it('shares results by endpoint while the cluster is unknown', () => {
    record()
    expect(results(CLUSTER.slice(1))).to.deep.equal(['booted'])
    expect(results(['https://other:8006'])).to.deep.equal([])
  })

  it('shares results by cluster once that is known, whatever the endpoints', () => {
    const byAddress = ['https://192.0.2.1:8006']
    for (const endpoints of [CLUSTER, byAddress]) new TestFiles(environment, endpoints).setCluster('AA')

    record()
    expect(results(byAddress)).to.deep.equal(['booted'])
    new TestFiles(environment, CLUSTER).setCluster('BB')
    expect(results()).to.deep.equal([])
  })

  it('keeps the latest result of a backup, whichever run saves last, and the last skip', () => {
    record({result: 'failed', testedAt: hoursAgo(2)})
    record({testedAt: hoursAgo(3)})
    record({result: 'skipped', testedAt: hoursAgo(1.5)})
    record({result: 'skipped'})
    expect(results()).to.deep.equal(['skipped', 'failed'])
  })

  it('keeps the last passed test, however many backups fail after it', () => {
    record({backup: backup(99), testedAt: hoursAgo(99)})
    for (let age = 12; age > 0; age--) record({result: 'failed', backup: backup(age), testedAt: hoursAgo(age)})

    expect(results()).to.have.length(11).and.to.include('booted')
  })

  it('keeps the results of ten backups per guest', () => {
    record({vmid: 101, result: 'failed', testedAt: hoursAgo(99)})
    for (let age = 12; age > 0; age--) record({backup: backup(age), testedAt: hoursAgo(age)})

    expect(results()).to.have.length(11).and.to.include('failed')
  })

  it('keeps the console, and only the screenshot of the test that counts', () => {
    record({screenshot: Buffer.from('old'), backup: backup(34), testedAt: hoursAgo(30)})
    record({screenshot: Buffer.from('new'), consoleText: 'login:'})
    const files = new TestFiles(environment, CLUSTER)
    const [latest, earlier] = files.list()
    expect(latest).to.include({consoleText: 'login:', bootSeconds: 21})
    expect(fs.readFileSync(files.screenshotFile(latest!)!, 'utf8')).to.equal('new')
    expect(files.screenshotFile(earlier!)).to.equal(undefined)
  })

  it('ignores a damaged result file', () => {
    record()
    fs.writeFileSync(path.join(folder, 'damaged.json'), '{')
    expect(results()).to.deep.equal(['booted'])
  })

  it('returns a warning if the state folder is unusable', () => {
    fs.writeFileSync(folder, '')
    expect(record()).to.include('cannot save the results')
    expect(results()).to.deep.equal([])
  })
})
