import fs from 'node:fs'
import {expect} from 'chai'
import type {Hono} from 'hono'
import {ok} from 'neverthrow'
import {parse} from 'yaml'
import {recordStored} from '../../../../src/autopilot/backup/store.js'
import {primaryTarget} from '../../../../src/autopilot/core/settings/target.js'
import type {Database} from '../../../../src/autopilot/core/state/database.js'
import {dashboard} from '../../../../src/autopilot/server/dashboard/app.js'
import {DAY_MS} from '../../../../src/domain/time/duration.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {MemoryCredentials} from '../../../helpers/autopilot/memory-credentials.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {memoryDrivers, MemoryStorage} from '../../../helpers/autopilot/memory-drivers.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const GUIDE = fs.readFileSync('docs/guides/monitoring/dashboard.md', 'utf8')
const HOME_ASSISTANT = fs.readFileSync('docs/examples/dashboard/home-assistant.yaml', 'utf8')
const HOMEPAGE = fs.readFileSync('docs/examples/dashboard/homepage.yaml', 'utf8')
const TOKEN = 'token-of-the-display'

interface Recipe {
  readonly url: string
  readonly headers: Record<string, string>
  /** The field that the recipe reads from each service. */
  readonly stateField: string
}

/** Returns the first group of a pattern's match. */
function extract(pattern: RegExp, text = GUIDE): string {
  const found = pattern.exec(text)?.[1]
  if (found === undefined) throw new Error(`no match for ${String(pattern)}`)
  return found
}

function homeAssistant(): Recipe {
  const secrets = parse(extract(/`([^`]+)` to `secrets.yaml`/, HOME_ASSISTANT).replace('YOUR_TOKEN', TOKEN))
  const customTags = [{tag: '!secret', resolve: (name: string) => secrets[name]}]
  const [{binary_sensor: sensors, headers, resource}] = parse(HOME_ASSISTANT, {customTags}).rest
  // The sensor must report every answer except a list of `ok` as a problem.
  const stateField = extract(/map\(attribute='(\w+)'.*!= \['ok'\]/s, sensors[0].value_template)
  return {url: resource, headers, stateField}
}

function homepageWidget() {
  const variable = extract(/environment variable `(HOMEPAGE_VAR_\w+)`/, HOMEPAGE)
  return parse(HOMEPAGE.replace(`{{${variable}}}`, TOKEN))[0].Homelab[0].Backups.widget
}

function homepage(): Recipe {
  const {headers, mappings, url} = homepageWidget()
  return {url, headers, stateField: mappings.label}
}

describe('the status recipes of the dashboard guide', () => {
  let app: Hono
  let clock: FakeClock
  let credentials: MemoryCredentials
  let database: Database
  let storage: MemoryStorage

  beforeEach(async () => {
    database = await memoryDatabase()
    clock = new FakeClock()
    storage = new MemoryStorage('nas')
    const service = serviceNamed('db')
    const settings = {...DEFAULTS, services: [service]}
    const autopilot = new StubAutopilot({database, drivers: memoryDrivers(() => storage), settings, timing: clock})
    const target = primaryTarget(settings, service)
    autopilot.catalog.recordScan(target, {address: storage.name, medium: storage.medium, replicas: []})
    recordStored(autopilot, target, storage.plant('db', {id: 'first', time: clock.now(), sizeBytes: 1000}))

    credentials = new MemoryCredentials('token-of-the-owner')
    expect(extract(/token create status-display --scope (\w+)/)).to.equal('view')
    credentials.scopes.set(TOKEN, 'view')
    app = dashboard(autopilot, {
      start: () => ok('run'),
      actions: {},
      onError: (error) => expect.fail(error.stack),
      assets: {script: '', style: ''},
      access: {credentials, hosts: [extract(/install --start .*--host (\S+)/)]},
    })
  })
  afterEach(() => database.close())

  const request = async ({headers, url}: Recipe) => app.request(url, {headers: {...headers, Host: new URL(url).host}})

  async function valuesOf(recipe: Recipe, field = recipe.stateField): Promise<unknown[]> {
    const services = (await (await request(recipe)).json()) as Record<string, unknown>[]
    return services.map((service) => service[field])
  }

  for (const [name, recipe] of Object.entries({'Home Assistant': homeAssistant, Homepage: homepage})) {
    it(`${name} reads ok for a recent backup, and a problem once no new backup arrives`, async () => {
      expect(await valuesOf(recipe())).to.deep.equal(['ok'])
      clock.advance(3 * DAY_MS)
      expect(await valuesOf(recipe())).to.deep.equal(['problem'])
    })

    it(`${name} gets an error instead of a list after its token is revoked`, async () => {
      credentials.scopes.delete(TOKEN)
      const response = await request(recipe())
      expect(response.status).to.equal(401)
      expect(await response.json()).to.have.keys('error')
    })
  }

  it('Homepage labels each row with the name of its service', async () => {
    expect(await valuesOf(homepage(), homepageWidget().mappings.name)).to.deep.equal(['db'])
  })
})
