import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import sinon from 'sinon'
import {Database} from '../../src/autopilot/core/state/database.js'
import {HealthRecords} from '../../src/autopilot/core/state/health-records.js'
import {AutopilotState} from '../../src/autopilot/core/state/state.js'
import {StorageEstimates} from '../../src/autopilot/destinations/estimate/storage.js'
import {ClusterWatch} from '../../src/autopilot/monitoring/cluster-health.js'
import {Outbox} from '../../src/autopilot/notifications/outbox.js'
import {startDashboard} from '../../src/autopilot/server/dashboard/server.js'
import {systemClock} from '../../src/domain/time/clock.js'
import {DEFAULTS} from '../helpers/autopilot/autopilot-settings.js'
import {MemoryCredentials} from '../helpers/autopilot/memory-credentials.js'
import {memoryDrivers, MemoryStorage} from '../helpers/autopilot/memory-drivers.js'
import {recordPast} from '../helpers/autopilot/recorded-past.js'
import {StubAutopilot} from '../helpers/autopilot/stub-autopilot.js'
import {expectOk} from '../helpers/result.js'

const SERVICES = 200
const ROUNDS = 40
/** The most that one page may read, per service. A page that reads every service's history needs far more. */
const BUDGET = {queries: 35, rows: 30}
const TOKEN = 'k'.repeat(43)

async function countReads(database: Database, work: () => Promise<void>) {
  const sandbox = sinon.createSandbox()
  const get = sandbox.spy(database, 'get')
  const all = sandbox.spy(database, 'all')
  await work().finally(() => sandbox.restore())
  const rows = [...get.returnValues, ...all.returnValues.flat()].filter((row) => row !== undefined)
  return {queries: get.callCount + all.callCount, rows: rows.length}
}

describe('the dashboard with 200 services and 90 days', () => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-dashboard-'))
  after(() => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}))

  it('reads a bounded amount of data for each page', async () => {
    const names = Array.from({length: SERVICES}, (_, index) => `service-${index}`)
    const database = expectOk(Database.open(path.join(folder, 'autopilot.db')))
    const past = names.map((name, index) => ({name, responseMs: 20 + index, outages: [index], sizeBytes: 2 ** 30}))
    recordPast(database, past, Date.now(), 90)
    // An offline destination leaves the recorded backups as they are.
    const storage = Object.assign(new MemoryStorage('nas'), {isOffline: true})
    const server = await startDashboard(
      new StubAutopilot({
        settings: {
          ...DEFAULTS,
          services: names.map((name) => ({name, type: 'vm', backup: true, paths: [], exclude: []})),
        },
        database,
        health: new HealthRecords(database),
        drivers: memoryDrivers(() => storage),
        timing: {...systemClock, random: Math.random},
      })
        .with(Outbox, {waiting: () => []})
        .with(StorageEstimates, {all: async () => ({results: [], total: {}, advice: []})})
        .with(ClusterWatch, {
          read: async () => ok({quorate: true, unavailable: [], guests: [], nodes: [], storages: []}),
        }),
      {
        start: () => expect.fail('nothing is started here'),
        actions: {},
        onError: (error) => expect.fail(error.message),
        assets: {script: '', style: ''},
        access: {credentials: new MemoryCredentials(TOKEN), hosts: ['127.0.0.1']},
      },
      {host: '127.0.0.1', port: 0},
    )
    const {close, url} = expectOk(server)
    const [run] = new AutopilotState(database, Date.now, process.pid).runs(1)
    const overBudget: string[] = []
    for (const page of [
      ...['', 'services/service-7', 'services/service-7?range=90d', 'runs', `runs/${run?.id}`, 'backups', 'storage'],
      ...['configuration', 'metrics', 'api/v1/services', 'api/v1/services/service-7?range=90d', 'api/v1/runs'],
    ]) {
      const load = async () => {
        const answer = await fetch(url + page, {headers: {Authorization: `Bearer ${TOKEN}`}})
        await answer.arrayBuffer()
        expect(answer.status, page).to.equal(200)
      }

      // The times are only printed, because they depend on the machine.
      const times: number[] = []
      for (let round = 0; round < ROUNDS; round++) {
        const started = performance.now()
        await load()
        times.push(performance.now() - started)
      }

      times.sort((a, b) => a - b)
      const most = times[Math.ceil(ROUNDS * 0.95) - 1]!
      const {queries, rows} = await countReads(database, load)
      const speed = `${times[ROUNDS / 2]!.toFixed(0)} ms, 95%: ${most.toFixed(0)} ms`
      process.stdout.write(`      /${page}: ${speed}, ${queries} queries, ${rows} rows\n`)
      if (queries > BUDGET.queries * SERVICES || rows > BUDGET.rows * SERVICES) overBudget.push(page)
    }

    await close()
    database.close()
    expect(overBudget).to.deep.equal([])
  })
})
