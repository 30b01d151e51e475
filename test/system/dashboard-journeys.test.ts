import {execFileSync, spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {expect} from 'chai'
import type {Browser, Page} from 'playwright-core'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {NOON, PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {stopDaemon} from '../helpers/cli/run-process.js'
import {expectUsable, launchChromium} from '../helpers/programs/browser.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {startCluster} from '../helpers/proxmox/cluster.js'

describe('journeys through the dashboard', () => {
  let browser: Browser
  let site: FolderSite
  let server: ChildProcess | undefined

  before(async () => (browser = await launchChromium()))
  after(() => browser.close())
  beforeEach(() => (site = new FolderSite()))
  afterEach(async () => {
    await Promise.all(browser.contexts().map((context) => context.close()))
    await stopDaemon(server)
    site.remove()
  })

  function configure(service: object, backup: object = {root: site.at('main')}): void {
    site.write('homelab-autopilot.yaml', JSON.stringify({timezone: NOON, backup, services: [service]}))
  }

  /** Starts the daemon, logs in, and opens the page of a service. */
  async function open(service: string): Promise<Page> {
    const env = {PATH: process.env.PATH, HOMELAB_CONFIG_DIR: site.home, ...site.env}
    const words = [PROGRAM, 'autopilot', 'serve', '--listen', '127.0.0.1:0']
    server = spawn(RUNTIME, words, {stdio: ['ignore', 'pipe', 'inherit'], env})
    const [line] = (await once(server.stdout!.setEncoding('utf8'), 'data')) as [string]
    const page = await (await browser.newContext()).newPage()
    page.setDefaultTimeout(0)
    await page.goto(new URL(`/services/${service}`, /http\S+/.exec(line)![0]).href)
    await page.fill('[name=token]', fs.readFileSync(site.at('state/autopilot/dashboard-token'), 'utf8').trim())
    await press(page, 'button', 'Log in')
    return page
  }

  async function press(page: Page, role: 'button' | 'link', name: string): Promise<void> {
    await Promise.all([page.waitForEvent('load'), page.getByRole(role, {name, exact: true}).first().click()])
  }

  /** Confirms an action, and returns the text of the next page once nothing is in progress. */
  async function act(page: Page, label: string): Promise<string> {
    await press(page, 'link', label)
    await press(page, 'button', label)
    await page.waitForSelector('[data-busy]', {state: 'detached'})
    return page.innerText('main')
  }

  it('a guest that needs a reboot says so after its update, until it was rebooted', async () => {
    const cluster = await startCluster({speed: 100})
    try {
      await cluster.simulator.faults.add({kind: 'needs-reboot', vmid: 200})
      Object.assign(site.env, cluster.env)
      configure({name: 'dns', type: 'lxc', backup: false, update: {strategy: 'apt', watch: '0s'}})
      const page = await open('dns')
      expect(await act(page, 'Update'))
        .to.contain('done, with 2 warnings')
        .and.contain('updated, not confirmed')
      await expectUsable(page)
      await press(page, 'link', 'dns')
      expect(await page.innerText('main')).to.contain('needs a reboot')
      await expectUsable(page)

      expect((await cluster.run(['proxmox', 'lxc', 'reboot', 'dns'])).exitCode).to.equal(0)
      // The list of recent runs keeps the update's own warnings.
      expect(await act(page, 'Check for updates')).not.to.contain('needs a reboot')
    } finally {
      await stopDaemon(server)
      await cluster.stop()
    }
  })

  it("finds a file in the owner's snapshot with one search, and marks its refreshes", async () => {
    const restic = execFileSync('sh', ['-c', 'command -v restic'], {encoding: 'utf8'}).trim()
    const login = ['--repo', site.at('old'), '--password-file', site.at('password'), '--no-cache']
    site.write('password', 'secret')
    site.write('photos/dog.jpg', 'a dog')
    for (const args of [['init'], ['backup', site.at('photos')]]) execFileSync(restic, [...login, ...args])

    fs.rmSync(site.at('photos/dog.jpg'))
    const backup = {backend: 'restic', repository: site.at('old'), repository_password_file: site.at('password')}
    configure({name: 'photos', type: 'generic', backup_paths: [site.at('photos')]}, backup)
    const made = await site.homelab('autopilot', 'backup', 'run')
    expect(made.exitCode, made.stderr).to.equal(0)

    site.write('bin/restic', `#!/bin/sh\necho "$*" >> '${site.at('calls')}'\nexec '${restic}' "$@"\n`)
    fs.chmodSync(site.at('bin/restic'), 0o700)
    site.env['PATH'] = `${site.at('bin')}:${process.env.PATH}`
    const page = await open('photos')
    await page.getByText('(not ours)').waitFor()
    await expectUsable(page)

    const calls = () => fs.readFileSync(site.at('calls'), 'utf8').match(/\b(?:ls|dump|find) /g)!.length
    const refresh = page.waitForRequest((request) => request.resourceType() === 'fetch')
    await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    expect((await refresh).headers()).to.have.property('x-refresh')

    await press(page, 'link', 'Browse files')
    await page.fill('[name=q]', 'dog')
    await press(page, 'button', 'Search all backups')
    expect(await page.innerText('main')).to.contain('1 result in 2 backups')
    const reads = calls()
    const requests: string[] = []
    page.on('request', (request) => requests.push(request.url()))
    await page.locator('[name=q]').pressSequentially('.jpg', {delay: 250})
    expect([requests, calls()]).to.deep.equal([[], reads])

    await page.goto(page.url().replace(/find\?.*/, `versions?path=${site.at('photos/dog.jpg')}`))
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('link', {name: 'Download'}).click(),
    ])
    expect(fs.readFileSync(await download.path(), 'utf8')).to.equal('a dog')
  })

  describeAsRoot('with Docker', () => {
    const docker = new TestDocker()
    const publish = (version: string) => docker.publish('app:latest', {version, runs: 'exec /busybox sleep 10000'})
    const image = () => docker.run('docker', 'inspect', '--format={{.Image}}', 'web')

    before(() => docker.start())
    after(() => docker.stop())

    it('checks, updates and rolls back an application', async () => {
      publish('1.0.0')
      const web = {
        image: docker.image('app:latest'),
        container_name: 'web',
        network_mode: 'none',
        stop_signal: 'SIGKILL',
      }
      site.write('app/compose.yaml', JSON.stringify({services: {web}}))
      docker.compose(site.at('app'), 'up', '--detach')
      const before = image()
      publish('1.1.0')
      Object.assign(site.env, docker.environment)
      const update = {strategy: 'compose', watch: '0s'}
      configure({name: 'app', type: 'docker', compose: site.at('app'), backup: false, update})

      const page = await open('app')
      expect(await act(page, 'Check for updates'))
        .to.contain('1 update')
        .and.not.contain('Roll back')
      expect(await act(page, 'Update')).to.contain('1 ok')
      expect(image()).not.to.equal(before)

      await press(page, 'link', 'app')
      expect(await act(page, 'Roll back')).to.contain('1 ok')
      expect(image()).to.equal(before)
      await press(page, 'link', 'app')
      expect(await page.locator('nav.actions').innerText()).not.to.contain('Roll back')
    })
  })
})
