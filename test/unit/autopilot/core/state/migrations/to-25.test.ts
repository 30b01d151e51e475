import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {monitored, type Monitored} from '../../../../../../src/autopilot/core/settings/monitored.js'
import {Database} from '../../../../../../src/autopilot/core/state/database.js'
import {AutopilotState} from '../../../../../../src/autopilot/core/state/state.js'
import {channelSubject, healthSubject, lockSubject} from '../../../../../../src/autopilot/problems/subject.js'
import {copyReleasedDatabase, withSqlite} from '../../../../../helpers/autopilot/released-state.js'
import {expectOk} from '../../../../../helpers/result.js'

const DOWN = {at: 1000, event: 'service_down', text: 'no answer', nextStep: 'To see more: homelab doctor'}
const UP = {at: 2000, event: 'service_recovered', text: 'was down'}

describe('the migration of alert histories to the ledger', () => {
  let folder: string
  let database: Database

  beforeEach(() => (folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-migration-'))))
  afterEach(() => {
    database.close()
    fs.rmSync(folder, {recursive: true})
  })

  async function migrate(subjects: readonly (readonly [key: string, name: string, turns: object[]])[]) {
    const file = path.join(folder, 'autopilot.db')
    copyReleasedDatabase('0.13.0', file)
    await withSqlite(file, (sqlite) => {
      sqlite.exec('delete from subjects')
      const insert = sqlite.prepare('insert into subjects values (?, ?, ?, 0)')
      for (const [key, name, turns] of subjects) insert.run(key, name, JSON.stringify(turns))
    })
    database = expectOk(Database.open(file))
    return new AutopilotState(database, () => 5000, process.pid).ledger
  }

  it('every display name of version 24 becomes the subject that its source reports on', async () => {
    const items: Monitored[] = [
      ...(['internet', 'api', 'quorum', 'memory', 'heartbeat'] as const).map((kind) => monitored(kind)),
      ...(['service', 'external', 'node', 'capacity', 'docker', 'storage'] as const).map((kind) =>
        monitored(kind, 'nas'),
      ),
      monitored('docker', 'localhost'),
      monitored('storage', 'pve1/local'),
      monitored('component', 'nas/parity check'),
      monitored('certificate', 'nas/nas.lan:8443'),
      monitored('folder', '/mnt/my backups (old)'),
      monitored('file', '/etc/homelab/autopilot.yaml'),
    ]
    const ledger = await migrate([
      ...items.map(({name}): [string, string, object[]] => [`health ${name}`, name, [DOWN]]),
      ['channel part of channel my mail', 'part of channel my mail', [DOWN]],
      ['backup db@usb', 'db@usb', [DOWN]],
      ['update node pve1', 'node pve1', [DOWN]],
      ['finding locks 100: guest-locked', 'db: locked', [DOWN]],
      ['finding pools pve1: pool-degraded tank', 'pve1: degraded', [DOWN]],
    ])
    expect(ledger.open().map(({subject}) => subject)).to.deep.equal([
      ...items.map((item) => healthSubject(item)),
      channelSubject('recipient', 'my mail'),
      {kind: 'backup', key: 'db@usb', name: 'db@usb', service: 'db', destination: 'usb'},
      {kind: 'update', key: 'node pve1', name: 'node pve1'},
      {...lockSubject(100), name: 'db: locked', examined: {check: 'locks', item: '100'}},
      {
        kind: 'doctor',
        key: 'pools pve1: pool-degraded tank',
        name: 'pve1: degraded',
        examined: {check: 'pools', item: 'pve1'},
      },
    ])
  })

  it('a history becomes closed and open problems, with their causes and missed steps', async () => {
    const effect = 'Missed backups: db, web.lan. The autopilot retries them automatically until the next scheduled run.'
    const again = {...DOWN, at: 3000, effect, causes: ['health cluster quorum']}
    const ledger = await migrate([['health node pve2', 'node pve2', [UP, DOWN, UP, again]]])
    expect(ledger.history(9).map(({closed, openedAt}) => [openedAt, closed])).to.deep.equal([[1000, UP]])
    expect(ledger.find(monitored('node', 'pve2'))).to.deep.include({
      openedAt: 3000,
      impact: effect,
      missed: {kind: 'backup', steps: ['db', 'web.lan']},
      causes: [monitored('quorum')],
    })
  })
})
