import {spawn, spawnSync, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {chromium, type Browser, type Page} from 'playwright-core'
import {PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {stopDaemon} from '../helpers/cli/run-process.js'

describe('logging in to the dashboard from another website', () => {
  const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-login-'))
  const env = {PATH: process.env.PATH, HOME: home, HOMELAB_CONFIG_DIR: home}
  let daemon: ChildProcess
  let browser: Browser
  let page: Page

  async function startDaemon(): Promise<void> {
    const words = [PROGRAM, 'autopilot', 'serve', '--listen', '127.0.0.1:0']
    daemon = spawn(RUNTIME, words, {env, stdio: ['ignore', 'pipe', 'ignore']})
    await once(daemon.stdout!, 'data')
  }

  const newLink = (): string =>
    spawnSync(RUNTIME, [PROGRAM, 'autopilot', 'dashboard'], {env, encoding: 'utf8'}).stdout.trim()

  async function clickInWebmail(link: string): Promise<void> {
    await page.goto('http://localhost:1234/inbox')
    await page.setContent(`<a href="${link}" rel="noreferrer">Open</a>`)
    await page.click('a')
  }

  async function expectLoggedIn(route: string): Promise<void> {
    await page.waitForSelector('link[href*="/s/"]', {state: 'attached'})
    await page.waitForLoadState()
    expect(page.url().replace(/^.*\/s\/[\w-]{22}/, '')).to.equal(route)
  }

  before(async () => {
    fs.writeFileSync(path.join(home, 'homelab-autopilot.yaml'), 'services: [{name: db, type: generic, backup: false}]')
    await startDaemon()
    const executablePath = spawnSync('sh', ['-c', 'command -v chromium'], {encoding: 'utf8'}).stdout.trim()
    browser = await chromium.launch({executablePath, chromiumSandbox: false})
  })
  beforeEach(async () => {
    page = await browser.newPage()
    await page.route('http://localhost:1234/*', (route) => route.fulfill({contentType: 'text/html', body: 'inbox'}))
  })
  afterEach(() => page.close())
  after(async () => {
    await browser?.close()
    await stopDaemon(daemon)
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  })

  it('a login link logs in, and a link from an alert then opens its page', async () => {
    const link = newLink()
    await clickInWebmail(link)
    await expectLoggedIn('/')
    await clickInWebmail(new URL('/services/db', link).href)
    await expectLoggedIn('/services/db')
    // A used link continues the session that it has started.
    await clickInWebmail(link)
    await expectLoggedIn('/')
  })

  it('a link with a permanent token logs in', async () => {
    const token = fs.readFileSync(path.join(home, 'state/autopilot/dashboard-token'), 'utf8').trim()
    await clickInWebmail(new URL(`/runs?token=${token}`, newLink()).href)
    await expectLoggedIn('/runs')
  })

  it('a link from an alert opens its page after a login link is pasted, also after a crash of the daemon', async () => {
    if (daemon?.kill('SIGKILL')) await once(daemon, 'exit')

    expect(newLink()).to.equal('')
    await startDaemon()
    const link = newLink()
    await clickInWebmail(new URL('/services/db?range=7d#backups', link).href)
    await page.fill('#token', link)
    await page.click('button')
    await expectLoggedIn('/services/db?range=7d#backups')
  })
})
