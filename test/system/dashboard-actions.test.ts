import {spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import {text} from 'node:stream/consumers'
import {expect} from 'chai'
import {actionsOf} from '../../src/autopilot/cli/actions.js'
import type {StoredFinding} from '../../src/autopilot/core/state/catalog-records.js'
import {Catalog} from '../../src/autopilot/core/state/catalog.js'
import {Database} from '../../src/autopilot/core/state/database.js'
import {NOON, PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {stopDaemon} from '../helpers/cli/run-process.js'
import {expectOk} from '../helpers/result.js'
import {GOOD, UpdateLab} from '../helpers/updates/update-lab.js'

const ACTIONS = Object.keys(actionsOf({} as never, {} as never))

interface Visit {
  readonly method?: string
  readonly headers?: Readonly<Record<string, string | undefined>>
  readonly body?: Readonly<Record<string, string>>
}

/** Returns the values that a browser would submit for the form on a page. */
function formIn(page: string): Record<string, string> {
  const inputs = page.matchAll(/<input (?:type="hidden" )?name="(\w+)" value="([^"]*)"/g)
  const selects = page.matchAll(/<select name="(\w+)".*?<option value="([^"]*)" selected/g)
  return Object.fromEntries([...inputs, ...selects].map(([, name, value]) => [name, value]))
}

describe('actions of the dashboard', () => {
  const children: ChildProcess[] = []
  let lab: UpdateLab
  let site: Site
  let readOnly: Site

  /** A dashboard in which somebody has logged in. */
  class Site {
    key = ''
    private constructor(
      /** Ends with the path of the session. */
      readonly url: URL,
      readonly headers: Readonly<Record<string, string>>,
    ) {}

    static async open(folder: string, ...flags: readonly string[]): Promise<Site> {
      const child = spawn(RUNTIME, [PROGRAM, 'autopilot', 'serve', '--listen', '127.0.0.1:0', ...flags], {
        env: {...process.env, ...lab.cluster.env, ...lab.guests.env, HOMELAB_CONFIG_DIR: folder},
        stdio: ['ignore', 'pipe', 'inherit'],
      })
      children.push(child)
      const [printed] = (await once(child.stdout!, 'data')) as [Buffer]
      const url = new URL(/http:\S+/.exec(printed.toString())![0])
      const token = fs.readFileSync(`${folder}/state/autopilot/dashboard-token`, 'utf8').trim()
      const login = await fetch(new URL(`/?token=${token}`, url), {redirect: 'manual'})
      const Cookie = login.headers.get('set-cookie')!.split(';')[0]!
      const site = new Site(new URL(login.headers.get('location')!, url), {
        Cookie,
        Origin: url.origin,
        'Sec-Fetch-Site': 'same-origin',
      })
      site.key = /name="key" value="([^"]+)"/.exec((await site.visit('/runs')).page)?.[1] ?? ''
      return site
    }

    async visit(path: string, {body, headers = {}, method = 'GET'}: Visit = {}) {
      const all = Object.entries({...this.headers, ...headers}).filter(([, value]) => value !== undefined)
      const request = http.request(new URL(`.${path}`, this.url), {
        method,
        headers: {...Object.fromEntries(all), 'Content-Type': 'application/x-www-form-urlencoded'},
      })
      request.end(body && new URLSearchParams(body).toString())
      const [answer] = (await once(request, 'response')) as [http.IncomingMessage]
      return {status: answer.statusCode, location: answer.headers.location ?? '', page: await text(answer)}
    }
  }

  before(async () => {
    lab = await UpdateLab.start()
    lab.configure(GOOD, {}, {name: 'db', type: 'vm'})
    const file = 'homelab-autopilot.yaml'
    lab.folder.write(
      file,
      JSON.stringify({...JSON.parse(lab.folder.read(file)), timezone: NOON, backup: {storage: 'nas'}}),
    )
    expect((await lab.run('update', 'db')).exitCode).to.equal(0)
    expect((await lab.run('backup', 'run', 'db')).exitCode).to.equal(0)
    // The Acknowledge and Ignore actions each need an open finding.
    const database = expectOk(Database.open(`${lab.folder.path}/state/autopilot/autopilot.db`))
    const catalog = new Catalog(database, Date.now)
    const notice: StoredFinding = {
      id: 'abc123',
      service: 'db',
      code: 'size-dropped',
      subject: 'db',
      severity: 'notice',
      message: 'The backup shrank',
      advice: 'Check the guest',
      openedAt: Date.now(),
    }
    catalog.saveFinding(notice)
    catalog.saveFinding({
      ...notice,
      id: 'def456',
      subject: 'scsi1',
      ignore: {setting: 'not_backed_up', subject: 'scsi1'},
    })
    database.close()
    // Each daemon needs its own state folder.
    const second = `${lab.folder.path}/read-only`
    for (const name of [file, 'state']) fs.cpSync(`${lab.folder.path}/${name}`, `${second}/${name}`, {recursive: true})

    site = await Site.open(lab.folder.path)
    readOnly = await Site.open(second, '--read-only')
  })
  after(async () => {
    await Promise.all(children.map((child) => stopDaemon(child)))
    await lab.stop()
  })

  /** Everything that an action can change. */
  const effects = async () => [
    (await site.visit('/api/v1/runs')).page,
    JSON.parse((await site.visit('/api/v1/services/db')).page).findings,
    JSON.parse((await site.visit('/api/v1/services/db')).page).muted,
    lab.cluster.requests.filter(({method}) => method !== 'GET'),
  ]
  const sent = (more: Visit = {}): Visit => ({method: 'POST', body: {key: site.key, answer: 'db', for: '2'}, ...more})

  const REFUSED: Readonly<Record<string, () => readonly [Site, Visit]>> = {
    'without a login': () => [site, sent({headers: {Cookie: undefined}})],
    'without the key of the form': () => [site, sent({body: {answer: 'db'}})],
    'with a foreign Origin': () => [site, sent({headers: {Origin: 'https://evil.example'}})],
    'without an Origin': () => [site, sent({headers: {Origin: undefined}})],
    'from another website, as the browser says': () => [site, sent({headers: {'Sec-Fetch-Site': 'same-site'}})],
    'with a foreign Host': () => [site, sent({headers: {Host: 'evil.example', Origin: 'http://evil.example'}})],
    'as GET': () => [site, {}],
    'with --read-only': () => [readOnly, sent()],
  }

  for (const action of ACTIONS) {
    it(`${action} has no effect unless it is asked for by a form of the dashboard`, async () => {
      const before = await effects()
      for (const [how, request] of Object.entries(REFUSED)) {
        const [to, visit] = request()
        const {status} = await to.visit(`/services/db/do/${action}`, visit)
        expect(status, how).to.be.oneOf(visit.method === undefined ? [200] : [401, 403])
        expect(await effects(), how).to.deep.equal(before)
      }
    })
  }

  for (const action of ACTIONS) {
    it(`refuses to ${action} if the form does not name the current plan`, async () => {
      const before = await effects()
      for (const digest of [{}, {digest: 'of-another-plan'}]) {
        const body = {key: site.key, answer: 'db', ...digest}
        const {page, status} = await site.visit(`/services/db/do/${action}`, sent({body}))
        expect(status).to.equal(409)
        expect(page).to.contain('the plan changed')
      }

      expect(await effects()).to.deep.equal(before)
    })
  }

  it('begins each of them, also when somebody presses the button twice', async () => {
    for (const action of ACTIONS) {
      const before = await effects()
      const path = `/services/db/do/${action}`
      const plan = await site.visit(`${path}?for=2`)
      expect(plan.page, action).to.contain('homelab autopilot ')
      const form = sent({body: {...formIn(plan.page), answer: 'db'}})
      const answers = await Promise.all([site.visit(path, form), site.visit(path, form)])
      expect(
        answers.map(({status}) => status),
        action,
      ).to.deep.equal([303, 303])
      expect(await effects(), action).not.to.deep.equal(before)
      expect(answers[1]?.location).to.equal(answers[0]?.location)
      // Only one run at a time can work on a service.
      while ((await site.visit('/api/v1/runs')).page.includes('"active":true')) {
        await new Promise((resolve) => void setTimeout(resolve, 50))
      }

      expect((await site.visit(path, form)).location, action).to.equal(answers[0]?.location)
    }
  })

  it('shows no files of backups with --read-only', async () => {
    expect((await site.visit('/services/db/files')).status).to.equal(400)
    expect((await readOnly.visit('/services/db/files')).status).to.equal(404)
  })

  it('overwrites nothing before its name was typed', async () => {
    const path = '/services/db/do/restore-in-place'
    const before = await effects()
    const form = formIn((await site.visit(path)).page)
    const {page, status} = await site.visit(path, sent({body: {...form, answer: 'git'}}))
    expect(status).to.equal(409)
    expect(page).to.contain('the name you typed to confirm does not match')
    expect((await effects())[0]).to.equal(before[0])
  })
})
