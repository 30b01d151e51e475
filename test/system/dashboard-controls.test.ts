import {spawn, spawnSync, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {chromium, type Browser, type Page} from 'playwright-core'
import {NOON, PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {stopDaemon} from '../helpers/cli/run-process.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'

describe('controls of the dashboard', () => {
  const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-controls-'))
  const note = path.join(home, 'photos/note')
  let cluster: TestCluster
  let server: ChildProcess
  let browser: Browser
  let origin: string
  let token: string

  async function backUp(service: string): Promise<void> {
    const made = await cluster.run(['autopilot', 'backup', 'run', service], {configDir: home})
    expect(made.exitCode, made.stderr).to.equal(0)
  }

  before(async () => {
    cluster = await startCluster({speed: 100})
    fs.mkdirSync(path.dirname(note))
    const services = [
      {name: 'photos', type: 'generic', backup_paths: [path.dirname(note)]},
      {name: 'dns', type: 'lxc', health_checks: []},
    ]
    const backup = {storage: 'nas', root: path.join(home, 'backups'), retention: {keep_last: 20}}
    fs.writeFileSync(path.join(home, 'homelab-autopilot.yaml'), JSON.stringify({timezone: NOON, backup, services}))
    for (const content of ['oldest', 'newest']) {
      fs.writeFileSync(note, content)
      await backUp('photos')
    }

    await backUp('dns')
    server = spawn(RUNTIME, [PROGRAM, 'autopilot', 'serve', '--listen', '127.0.0.1:0'], {
      stdio: ['ignore', 'pipe', 'inherit'],
      env: {PATH: process.env.PATH, HOME: home, HOMELAB_CONFIG_DIR: home, ...cluster.env},
    })
    const [line] = (await once(server.stdout!.setEncoding('utf8'), 'data')) as [string]
    origin = new URL(/http\S+/.exec(line)![0]).origin
    token = fs.readFileSync(path.join(home, 'state/autopilot/dashboard-token'), 'utf8').trim()
    const executablePath = spawnSync('sh', ['-c', 'command -v chromium'], {encoding: 'utf8'}).stdout.trim()
    browser = await chromium.launch({executablePath, chromiumSandbox: false})
  })

  beforeEach(() => fs.writeFileSync(note, 'today'))
  afterEach(() => Promise.all(browser.contexts().map((context) => context.close())))

  after(async () => {
    await browser?.close()
    await stopDaemon(server)
    await cluster?.stop()
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  })

  /** Returns the address of a page in the session of a browser. Without JavaScript, other addresses show the login page. */
  const inSession = (page: Page, address: string): string => /^.*\/s\/[\w-]+/.exec(page.url())![0] + address
  const routeOf = (url: string): string => url.replace(/^.*?\/s\/[\w-]+/, '')

  /** Logs in with the form, and opens a page. */
  async function open(address: string, javaScriptEnabled = true): Promise<Page> {
    const context = await browser.newContext({javaScriptEnabled})
    context.setDefaultTimeout(0)
    const page = await context.newPage()
    await page.goto(origin)
    await page.fill('[name=token]', token)
    await press(page, 'Log in')
    await page.goto(inSession(page, address))
    return page
  }

  async function press(page: Page, name: string): Promise<void> {
    await Promise.all([page.waitForEvent('load'), page.getByRole('button', {name}).click()])
  }

  async function api<T>(address: string): Promise<T> {
    const response = await fetch(`${origin}/api/v1${address}`, {headers: {Authorization: `Bearer ${token}`}})
    return (await response.json()) as T
  }

  /** Waits for the run that a page shows, which must succeed. */
  async function finished(page: Page): Promise<void> {
    const pathname = routeOf(page.url())
    expect(pathname).to.match(/^\/runs\//)
    while ((await api<{active: boolean}>(pathname)).active) await new Promise((resolve) => setTimeout(resolve, 50))
    expect(await api(pathname)).to.include({outcome: 'ok'})
  }

  async function selectOldest(page: Page): Promise<string> {
    const [id = ''] = await page.selectOption('[name=backup]', {index: (await page.locator('option').count()) - 1})
    return id
  }

  for (const hasScripts of [true, false]) {
    const mode = hasScripts ? 'with JavaScript' : 'without JavaScript'
    const showPlan = async (page: Page): Promise<void> => {
      if (!hasScripts) await press(page, 'Show what it does')
    }

    it(`restores the selected backup in place, ${mode}`, async () => {
      const page = await open('/services/photos/do/restore-in-place', hasScripts)
      await selectOldest(page)
      await showPlan(page)
      await page.fill('[name=answer]', 'photos')
      await press(page, 'Restore in place')
      await finished(page)
      expect(fs.readFileSync(note, 'utf8')).to.equal('oldest')
    })

    it(`restores the selected backup to the folder that was typed, ${mode}`, async () => {
      const page = await open('/services/photos/do/restore?to=', hasScripts)
      const folder = path.join(home, `copy ${mode}`)
      await selectOldest(page)
      await page.fill('[name=to]', folder)
      await showPlan(page)
      await press(page, 'Restore to a folder')
      await finished(page)
      expect(fs.readFileSync(path.join(folder, note), 'utf8')).to.equal('oldest')
    })

    it(`gives a restored guest the name that was typed, ${mode}`, async () => {
      const page = await open('/services/dns/do/restore', hasScripts)
      const name = `dns-${hasScripts}`
      await page.fill('[name=as]', name)
      await showPlan(page)
      await press(page, 'Restore as a new guest')
      await finished(page)
      const guests = [...cluster.simulator.world.store.of('guests').values()]
      expect(guests.map(({config}) => config['hostname'])).to.include(name)
    })

    it(`mutes a service for the selected time, and unmutes it, ${mode}`, async () => {
      const muted = async (value: string): Promise<string | undefined> => {
        const page = await open('/services/photos/do/mute', hasScripts)
        await page.selectOption('[name=for]', value)
        await showPlan(page)
        await press(page, value === 'off' ? 'Unmute' : 'Mute')
        return (await api<{muted?: string}>('/services/photos')).muted
      }

      expect(Math.round((Date.parse((await muted('2')) ?? '') - Date.now()) / 3_600_000)).to.equal(2)
      expect(await muted('off')).to.equal(undefined)
    })

    it(`filters the services by text and by type, and groups them by node, ${mode}`, async () => {
      const page = await open('/', hasScripts)
      await page.fill('[name=q]', 's')
      await page.selectOption('[name=show]', 'folder')
      await page.check('[name=group]')
      // With JavaScript, the table updates while the user types.
      if (!hasScripts) await press(page, 'Search')

      await page.waitForSelector('.group >> text=this machine')
      expect(await page.locator('[role=rowheader] a').allTextContents()).to.deep.equal(['photos'])
    })
  }

  it('opens a plain link in a new tab, downloads a file, and logs out all tabs', async () => {
    const first = await open('/')
    const second = await first.context().newPage()
    await second.goto(`${origin}/services/photos/files?${new URLSearchParams({path: path.dirname(note)})}`)
    await second.reload()
    const [download] = await Promise.all([second.waitForEvent('download'), second.getByLabel('Download note').click()])
    expect(fs.readFileSync(await download.path(), 'utf8')).to.equal('newest')
    await second.getByRole('button', {name: 'Log out'}).click()
    for (const page of [second, first]) await page.waitForSelector('[name=token]')
  })

  it('sends no cookie and no session path to another port of the host', async () => {
    const page = await open('/')
    const received: http.IncomingHttpHeaders[] = []
    const neighbor = http.createServer((request, response) => {
      received.push(request.headers)
      response.end('neighbor')
    })
    await once(neighbor.listen(0, '127.0.0.1'), 'listening')
    try {
      await page.evaluate(`location.href = 'http://127.0.0.1:${(neighbor.address() as AddressInfo).port}/s/'`)
      await page.waitForSelector('text=neighbor')
      expect(await page.evaluate('localStorage.length + document.cookie + document.referrer')).to.equal('0')
      expect(received[0]).not.to.have.any.keys('cookie', 'referer')
    } finally {
      neighbor.close().closeAllConnections()
    }
  })

  it('has no controls other than those that these tests use', async () => {
    const page = await open('/', false)
    const addresses = [
      '/',
      '/runs',
      '/alerts',
      '/backups',
      '/storage',
      '/configuration',
      '/services/photos/do/restore?to=',
    ]
    for (const service of ['/services/photos', '/services/dns']) {
      await page.goto(inSession(page, service))
      addresses.push(service)
      for (const link of await page.locator('.actions a').all()) {
        addresses.push(routeOf((await link.getAttribute('href'))!))
      }
    }

    const names = new Set<string | null>()
    for (const address of addresses) {
      await page.goto(inSession(page, address))
      for (const control of await page.locator('input:not([type=hidden]), select, textarea').all()) {
        names.add(await control.getAttribute('name'))
      }
    }

    expect([...names]).to.have.members(['answer', 'as', 'backup', 'for', 'group', 'q', 'show', 'to'])
  })

  it('refuses a selection whose plan was not shown, and shows that plan', async () => {
    const page = await open('/services/photos/do/restore-in-place', false)
    const id = await selectOldest(page)
    await page.fill('[name=answer]', 'photos')
    await press(page, 'Restore in place')
    expect(await page.textContent('main')).to.contain('the plan changed')
    expect(await page.textContent('pre')).to.contain(id)
    expect(fs.readFileSync(note, 'utf8')).to.equal('today')
    await page.fill('[name=answer]', 'photos')
    await press(page, 'Restore in place')
    await finished(page)
    expect(fs.readFileSync(note, 'utf8')).to.equal('oldest')
  })

  it('shows why a choice is impossible instead of the previous plan', async () => {
    const page = await open('/services/photos/do/restore?to=')
    await page.fill('[name=to]', path.dirname(note))
    await page.waitForSelector('[role=alert] >> text=not an empty folder')
    expect(await page.isVisible('pre')).to.equal(false)
    await page.fill('[name=to]', 'elsewhere')
    await page.waitForSelector(`pre:has-text("${home}/elsewhere")`)
    expect(await page.isEnabled('button:text("Restore to a folder")')).to.equal(true)
  })

  it('refuses a restore test, but restores the backup that was shown, if a newer backup has appeared', async () => {
    const test = await open('/services/photos/do/restore-test')
    const restore = await open('/services/photos/do/restore-in-place')
    await backUp('photos')
    await press(test, 'Test a restore')
    expect(await test.textContent('main')).to.contain('the plan changed')
    await restore.fill('[name=answer]', 'photos')
    await press(restore, 'Restore in place')
    await finished(restore)
    expect(fs.readFileSync(note, 'utf8')).to.equal('newest')
  })
})
