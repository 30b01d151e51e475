import {expect} from 'chai'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {lastTests, recordTests} from '../../../src/cli/backup-test/history.js'
import type {AppEnvironment} from '../../../src/config/locations.js'
import type {BackupTest} from '../../../src/domain/restore-test/result.js'
import {backup, hoursAgo} from '../../helpers/audit-facts.js'
import {backupTest} from '../../helpers/backup-tests.js'

const CLUSTER = ['https://pve1:8006', 'https://pve2:8006']

describe('the saved results of backup tests', () => {
  let environment: AppEnvironment
  let folder: string
  const record = (changes: Partial<BackupTest> = {}) => recordTests(environment, CLUSTER, [backupTest(changes)])
  const results = (endpoints = CLUSTER) => lastTests(environment, endpoints).map(({result}) => result)

  beforeEach(() => {
    const dataDir = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-results-'))
    environment = {dataDir, env: {}, unique: () => 'unique'} as AppEnvironment
    folder = path.join(dataDir, 'backup-tests')
  })
  afterEach(() => fs.rmSync(environment.dataDir, {recursive: true}))

  it('shares results only between contexts with a common endpoint', () => {
    record()
    expect(results(CLUSTER.slice(1))).to.deep.equal(['booted'])
    expect(results(['https://other:8006'])).to.deep.equal([])
  })

  it('keeps the latest result of a backup, whichever run saves last, and ignores skips', () => {
    record({result: 'failed', testedAt: hoursAgo(2)})
    record({testedAt: hoursAgo(3)})
    record({result: 'skipped'})
    expect(results()).to.deep.equal(['failed'])
  })

  it('keeps the results of ten backups per guest', () => {
    record({vmid: 101, result: 'failed', testedAt: hoursAgo(99)})
    for (let age = 12; age > 0; age--) record({backup: backup(age), testedAt: hoursAgo(age)})
    expect(results()).to.have.length(11).and.to.include('failed')
  })

  it('saves neither the screen nor the console', () => {
    record({screenshot: new Uint8Array(1), consoleText: 'login:'})
    const [file = ''] = fs.readdirSync(folder)
    expect(fs.readFileSync(path.join(folder, file), 'utf8')).not.to.match(/screenshot|login:/)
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
