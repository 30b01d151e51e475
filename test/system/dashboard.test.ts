import {spawn, spawnSync, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import axe, {type AxeResults} from 'axe-core'
import {expect} from 'chai'
import {chromium, type Browser, type BrowserContextOptions, type Page} from 'playwright-core'
import {Catalog} from '../../src/autopilot/core/state/catalog.js'
import {Database} from '../../src/autopilot/core/state/database.js'
import {AutopilotState} from '../../src/autopilot/core/state/state.js'
import {OutboxRecords} from '../../src/autopilot/notifications/records.js'
import {TestFiles} from '../../src/cli/backup-test/history.js'
import type {AppEnvironment} from '../../src/config/locations.js'
import {DAY_MS} from '../../src/domain/time/duration.js'
import {recordPast} from '../helpers/autopilot/recorded-past.js'
import {backupTest} from '../helpers/backup/backup-tests.js'
import {NOON, PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {stopDaemon} from '../helpers/cli/run-process.js'
import {DESKTOP, expectUsable, PHONE, SMALL_PHONE} from '../helpers/programs/browser.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'
import {expectOk} from '../helpers/result.js'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const PAGES = [
  '',
  'services/git',
  'services/git/do/restore-in-place',
  'services/photos',
  'services/photos/do/acknowledge',
  'services/photos/files',
  'services/git?range=90d',
  'runs',
  'alerts',
  'backups',
  '?group=node',
  'storage',
  'configuration',
  'none',
]
const GIB = 2 ** 30
/** Name of a file. */
const HOSTILE = '<img src=x onerror=alert(1)>";\r\nSet-Cookie: a=b é.jpg'
const PLACES = ['usb', 'attic', 'cellar', 'garage']
/** Services, places, channels, storages and nodes are named by the user. */
const WIDTH_WITH_LONG_NAMES = `(() => {
  const texts = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT)
  const longer = (text) => text.replace(/\\b(git|photos|usb|phone|nas|pve1)\\b/g, 'g'.repeat(56))
  while (texts.nextNode()) texts.currentNode.data = longer(texts.currentNode.data)
  for (const {dataset} of document.querySelectorAll('[data-label]')) dataset.label = longer(dataset.label)
  return document.documentElement.scrollWidth
})()`

/** Nothing is checked: what the pages show was recorded before. */
const SERVICES = [
  {name: 'db', type: 'vm', health_checks: []},
  {name: 'git', type: 'vm', vmid: 101, depends_on: 'db', health_checks: []},
  {name: 'ci', type: 'vm', storage: 'local', health_checks: []},
  {name: 'dns', type: 'lxc', health_checks: []},
  {name: 'proxy', type: 'lxc', health_checks: []},
  {name: 'photos', type: 'generic', backup_paths: ['PHOTOS']},
]
const PAST = [
  {name: 'db', responseMs: 2, sizeBytes: 8 * GIB},
  {name: 'git', responseMs: 45, outages: [30, 31, 700], sizeBytes: 8 * GIB},
  {name: 'ci', responseMs: 88, state: 'down', problem: 'https://ci.lan answered 502', outages: [0, 1], sizeBytes: GIB},
  {name: 'dns', responseMs: 4, sizeBytes: GIB},
  {name: 'proxy', responseMs: 12, outages: [9], sizeBytes: GIB},
  {name: 'photos', responseMs: 31, sizeBytes: 83 * GIB},
  ...['internet connection', 'Proxmox VE API', 'cluster quorum'].map((name) => ({name})),
] as const

/** Records weekly restore tests of `git`, and a screenshot. */
function recordRestoreTests(database: Database, record: TestFiles): void {
  const png: Uint8Array = fs.readFileSync(path.join(ROOT, 'docs/images/terminal.png'))
  record.add(backupTest({vmid: 101, name: 'git', screenshot: png}))
  for (let weeks = 12; weeks > 0; weeks--) {
    const time = Date.now() - weeks * 7 * DAY_MS
    const run = `${time}-test`
    const state = new AutopilotState(database, () => time, process.pid)
    state.addRun(run, 'restore-test', ['git'])
    expectOk(state.startStep(run, 'git'))
    state.endStep(run, 'git', 'ok', {seconds: 200 - 10 * weeks, checks: ['systemd']})
    state.endRun(run)
  }
}

/** The built program with a browser of its own. */
describe('dashboard', () => {
  const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-dashboard-'))
  const complaints: string[] = []
  /** While this file exists, tar writes as many bytes as the file says when it packs a download, and then fails. */
  const tarFailure = path.join(home, 'tar-failure')
  let cluster: TestCluster
  let server: ChildProcess
  let browser: Browser
  let login: URL

  before(async () => {
    cluster = await startCluster({speed: 100})
    const copies = PLACES.map((name) => ({name, root: path.join(home, name), services: ['photos']}))
    for (const {root} of copies) fs.mkdirSync(root)

    const backup = {storage: 'nas', root: path.join(home, 'backups'), copies}
    const file = {timezone: NOON, backup, services: SERVICES}
    const photos = path.join(home, 'photos')
    fs.mkdirSync(photos)
    fs.mkdirSync(path.join(photos, 'trip'), {recursive: true})
    fs.writeFileSync(path.join(photos, 'cat.jpg'), 'purr')
    fs.writeFileSync(path.join(photos, 'trip', HOSTILE), 'beach')
    const album = path.join(photos, 'deleted-album')
    fs.mkdirSync(album)
    for (let number = 0; number < 12; number++) fs.writeFileSync(path.join(album, `${number}.jpg`), `photo ${number}`)

    fs.symlinkSync('/etc/passwd', path.join(photos, 'trip/link'))
    fs.writeFileSync(path.join(home, 'homelab-autopilot.yaml'), JSON.stringify(file).replace('PHOTOS', photos))
    const database = expectOk(Database.open(path.join(home, 'state/autopilot/autopilot.db')))
    recordPast(database, PAST, Date.now())
    const environment = {dataDir: path.join(home, 'state'), env: {}, unique: () => 'unique'} as AppEnvironment
    recordRestoreTests(database, new TestFiles(environment, cluster.env['HOMELAB_ENDPOINTS']!.split(',')))
    const text = 'git: down: https://git.lan answered 502'
    const messages = new OutboxRecords(database, Date.now, process.pid)
    messages.add(
      {id: 'past', createdAt: Date.now(), event: 'service_down', severity: 'critical', service: 'git', text},
      'phone',
    )
    messages.update('phone', ['past'], {sentAt: Date.now()})
    database.close()
    // Backups count only while they are there.
    const made = await cluster.run(['autopilot', 'backup', 'run', '--json'], {
      configDir: home,
    })
    expect(made.exitCode, made.stdout).to.equal(0)
    fs.rmSync(album, {recursive: true})
    const afterLoss = await cluster.run(['autopilot', 'backup', 'run', 'photos', '--json'], {configDir: home})
    expect(afterLoss.exitCode, afterLoss.stdout).to.equal(0)
    const tar = spawnSync('sh', ['-c', 'command -v tar'], {encoding: 'utf8'}).stdout.trim()
    const failingTar = `#!/bin/sh
      if [ "$1" = --create ] && [ -e ${tarFailure} ]; then head -c "$(cat ${tarFailure})" /dev/zero; exit 2; fi
      exec ${tar} "$@"`
    fs.mkdirSync(path.join(home, 'bin'))
    fs.writeFileSync(path.join(home, 'bin/tar'), failingTar, {mode: 0o755})
    server = spawn(RUNTIME, [PROGRAM, 'autopilot', 'serve', '--listen', '127.0.0.1:0'], {
      cwd: ROOT,
      stdio: ['ignore', 'pipe', 'inherit'],
      env: {PATH: `${home}/bin:${process.env.PATH}`, HOME: home, HOMELAB_CONFIG_DIR: home, ...cluster.env},
    })
    const [line] = (await once(server.stdout!.setEncoding('utf8'), 'data')) as [string]
    // The next line may arrive with it.
    login = new URL(/http\S+/.exec(line)![0])
    login.searchParams.set('token', fs.readFileSync(path.join(home, 'state/autopilot/dashboard-token'), 'utf8').trim())
    const executablePath = spawnSync('sh', ['-c', 'command -v chromium'], {encoding: 'utf8'}).stdout.trim()
    browser = await chromium.launch({executablePath, chromiumSandbox: false})
  })

  after(async () => {
    await browser?.close()
    await stopDaemon(server)
    await cluster?.stop()
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  })

  /** A visitor who has logged in. */
  async function visit(options: BrowserContextOptions): Promise<Page> {
    const context = await browser.newContext(options)
    context.setDefaultTimeout(0)
    const page = await context.newPage()
    page.on('console', (message) => complaints.push(`${page.url()}: ${message.text()}`))
    page.on('pageerror', (error) => complaints.push(`${page.url()}: ${error.message}`))
    page.on('request', (request) => {
      if (new URL(request.url()).host !== login.host && !request.url().startsWith('data:')) {
        complaints.push(request.url())
      }
    })
    await page.goto(login.href)
    expect(page.url().replace(login.origin, '')).to.match(/^\/s\/[\w-]+\/$/)
    return page
  }

  it('fits on desktops and phones and is accessible, in light and dark', async () => {
    const page = await visit({})
    const session = page.url()
    // The cluster is examined in the background, and what is found has the longest texts.
    while (!(await page.textContent('main'))!.includes('also holds the original disks')) await page.reload()
    for (const address of PAGES) {
      await page.goto(session + address)
      // Content that is still loading is part of the page too.
      await page.waitForSelector('[data-busy]', {state: 'detached'})
      await page.evaluate(axe.source)
      if (address === 'backups') {
        expect(await page.locator('.survival th').allTextContents()).to.include.members(['nas', 'pve1'])
      }

      if (/^services\/git(\?|$)/.test(address)) await page.waitForSelector('.uplot')

      for (const colorScheme of ['light', 'dark'] as const) {
        await page.emulateMedia({colorScheme})
        for (const [device, viewport] of Object.entries({
          desktop: DESKTOP,
          'small phone': SMALL_PHONE,
          phone: PHONE,
        })) {
          await page.setViewportSize(viewport)
          const width = await page.evaluate('document.documentElement.scrollWidth')
          expect(width, `${device} /${address}`).to.equal(viewport.width)
        }

        const {violations} = (await page.evaluate('axe.run()')) as AxeResults
        expect(violations.map(({help, nodes}) => [help, nodes[0]?.html])).to.deep.equal([])
      }

      // The last device was the phone.
      expect(await page.evaluate(WIDTH_WITH_LONG_NAMES), `long names on /${address}`).to.equal(PHONE.width)
    }

    // The browser reports the status of a missing page.
    expect(complaints.splice(0).filter((text) => !text.includes('/none: '))).to.deep.equal([])
    await page.context().close()
  })

  it('keeps the menu on one line on a phone, and a service row low enough for eight on a screen', async () => {
    const page = await visit({viewport: PHONE})
    const link = (await page.locator('header nav a').first().boundingBox())!
    const header = (await page.locator('header').boundingBox())!
    expect(header.height).to.be.below(1.5 * link.height)
    const row = (await page.locator('.services tr:has-text("dns")').boundingBox())!
    const table = (await page.locator('.services').boundingBox())!
    // A healthy overview has no findings above the table.
    const issues = (await page.locator('main > div').first().boundingBox())!
    expect(table.y - issues.height + 8 * row.height).to.be.below(PHONE.height)
    await page.context().close()
  })

  it('shows the screenshot and the durations of restore tests', async () => {
    const page = await visit({viewport: PHONE})
    await page.goto(`${page.url()}services/git`)
    await page.waitForSelector('.restore-history .uplot')
    expect(await page.textContent('.restore-history output')).to.equal('at most 3m 10s')
    expect(await page.evaluate('document.querySelector(".screenshot img").naturalWidth')).to.be.above(0)
    await expectUsable(page)
    await page.context().close()
  })

  it('can be read without scripts', async () => {
    const page = await visit({javaScriptEnabled: false})
    // ci is down, and photos has lost most of its files. Two more services have a warning.
    expect(await page.textContent('h1')).to.equal('4 of 6 services need attention')
    expect(await page.locator('.services th :is([href$="#bad"], [href$="#warn"])').count()).to.equal(4)
    await page.click('th >> text=git')
    await page.waitForLoadState()
    expect(await page.textContent('main')).to.contain('Response time')
    await page.context().close()
  })

  it('starts a backup, and shows its end without being asked', async () => {
    const page = await visit({viewport: DESKTOP})
    await page.click('th >> text=db')
    await page.click('nav >> text=Back up')
    await page.waitForLoadState()
    expect(await page.textContent('pre')).to.contain('would back up db to storage nas')
    await page.click('button:text("Back up")')
    await page.waitForURL('**/runs/*')
    await page.evaluate('document.body.dataset.mark = "same page"')
    await page.waitForSelector('[role=status] >> text=1 ok')
    expect(await page.getAttribute('body', 'data-mark')).to.equal('same page')
    expect(await page.textContent('table')).to.contain('Backup from ')
    expect(await page.getAttribute('td.text [title]', 'title')).to.contain('nas:backup/vzdump-qemu-100')
    expect(complaints).to.deep.equal([])
  })

  it('shows the files of a backup, and sends one or a folder of them, whatever their names are', async () => {
    const headers = {Authorization: `Bearer ${login.searchParams.get('token')}`}
    const get = (page: string, query: Record<string, string> = {}) =>
      fetch(`${login.origin}/services/photos/${page}?${new URLSearchParams(query)}`, {headers})
    const photos = path.join(home, 'photos')
    const question = await (await get('files')).text()
    const [, backup] = /backup=([^"]+)">[^<]*without the 12 lost files/.exec(question)!
    const listed = await (await get('files', {backup: backup!})).text()
    expect(listed).to.contain('trip/</a>').and.contain('cat.jpg')
    const trip = await (await get('files', {path: `${photos}/trip`})).text()
    expect(trip).to.contain('&lt;img src=x').and.not.contain('<img')
    const cat = await get('download', {path: `${photos}/cat.jpg`})
    expect([cat.headers.get('content-length'), await cat.text()]).to.deep.equal(['4', 'purr'])
    const hostile = await get('download', {path: `${photos}/trip/${HOSTILE}`})
    expect(await hostile.text()).to.equal('beach')
    expect(hostile.headers.get('set-cookie')).to.equal(null)
    const name = /^attachment; filename="[\w. -]+"; filename\*=UTF-8''([\w%.-]+)$/.exec(
      hostile.headers.get('content-disposition')!,
    )
    expect(decodeURIComponent(name![1]!)).to.equal(HOSTILE)
    const archive = Buffer.from(await (await get('download', {path: `${photos}/trip`})).arrayBuffer())
    const {stdout} = spawnSync('tar', ['-tvf', '-'], {input: archive, encoding: 'utf8'})
    expect(stdout).to.contain('link -> /etc/passwd').and.contain('img src=x')
    // The target of a symbolic link is not in the backup.
    expect(await (await get('download', {path: `${photos}/trip/link`})).text()).not.to.contain('root:x')
    for (const outside of ['/etc/passwd', `${photos}/../../../etc/passwd`, '..', '', '/']) {
      expect((await get('download', {backup: backup!, path: outside})).ok, outside).to.equal(false)
    }

    expect((await get('download', {path: photos})).status, 'a download that needs a choice').to.equal(409)
    // The files are deleted once they were sent.
    await downloadsAreDeleted()
  })

  it('aborts the download of a folder if tar fails while it packs the folder', async () => {
    const headers = {Authorization: `Bearer ${login.searchParams.get('token')}`}
    const query = new URLSearchParams({path: path.join(home, 'photos/trip')})
    const download = async (): Promise<number> => {
      const response = await fetch(`${login.origin}/services/photos/download?${query}`, {headers})
      return (await response.arrayBuffer()).byteLength
    }

    expect(await download()).to.be.above(0)
    // The first tar fails before any data is sent, and the second one after the response has begun.
    for (const bytes of [0, 2 ** 20]) {
      fs.writeFileSync(tarFailure, String(bytes))
      const outcome = await download().catch(() => 'aborted')
      fs.rmSync(tarFailure)
      expect(outcome, `after ${bytes} bytes`).to.equal('aborted')
    }

    await downloadsAreDeleted()
  })

  async function downloadsAreDeleted(): Promise<void> {
    const isDownload = (name: string): boolean =>
      name.startsWith('homelab-process-') && name.split(/[-_]/).includes(String(server.pid))
    while (fs.readdirSync('/var/tmp').some((name) => isDownload(name))) {
      await new Promise((resolve) => void setTimeout(resolve, 20))
    }
  }

  it('restores a held backup from the notice on the overview, and acknowledges the notice', async () => {
    const page = await visit({viewport: PHONE})
    await page.click('.findings >> a:text-is("photos")')
    await page.waitForURL('**/services/photos*')
    expect(await page.textContent('section:has(#backups)')).to.contain('kept because of finding')
    await page.getByRole('link', {name: 'Restore the held backup'}).click()
    await page.getByRole('link', {name: 'Restore everything in place instead'}).click()
    await page.fill('[name=answer]', 'photos')
    expect(await page.textContent('[name=backup] option[selected]')).to.match(/ago\), held$/)
    await page.click('button.danger:text("Restore in place")')
    await page.waitForSelector('[role=status] >> text=1 ok')
    expect(fs.readFileSync(path.join(home, 'photos/deleted-album/11.jpg'), 'utf8')).to.equal('photo 11')
    await page.getByRole('navigation', {name: 'Pages'}).getByRole('link', {name: 'Alerts'}).click()
    await page.waitForURL('**/alerts')
    await page.click('.findings li:has-text("deleted-album") >> a:text("Acknowledge")')
    await page.waitForLoadState()
    expect(await page.textContent('pre')).to.contain('would release 1 held backup')
    await page.click('button:text("Acknowledge")')
    await page.waitForURL('**/services/photos')
    expect(await page.textContent('main'))
      .not.to.contain('deleted-album')
      .and.not.contain('kept because of finding')
    await page.context().close()
  })

  it('ignores a parent folder from the alerts page, and closes the notice', async () => {
    const database = expectOk(Database.open(path.join(home, 'state/autopilot/autopilot.db')))
    const inbox = path.join(home, 'photos/inbox')
    new Catalog(database, Date.now).saveFinding({
      id: 'abc123',
      service: 'photos',
      code: 'files-lost',
      subject: `${inbox}/may`,
      severity: 'notice',
      message: 'inbox/may lost 12 of 12 files',
      advice: 'Restore the files',
      openedAt: Date.now(),
      ignore: {setting: 'volatile', subject: `${inbox}/may`},
    })
    database.close()
    const page = await visit({viewport: PHONE})
    await page.getByRole('navigation', {name: 'Pages'}).getByRole('link', {name: 'Alerts'}).click()
    await page.click('.findings li:has-text("inbox/may") >> a:text-is("Ignore")')
    await page.waitForURL('**/do/ignore*')
    await expectUsable(page)
    await page.selectOption('[name=path]', inbox)
    await page.waitForSelector(`pre:has-text("volatile: [${inbox}]")`)
    await page.click('button:text-is("Ignore")')
    await page.waitForURL('**/services/photos')
    expect(await page.textContent('main')).not.to.contain('inbox/may')
    const {services} = JSON.parse(fs.readFileSync(path.join(home, 'homelab-autopilot.yaml'), 'utf8'))
    expect(services.at(-1).volatile).to.deep.equal([inbox])
    await page.context().close()
  })

  it('has metrics as Prometheus wants them', async () => {
    const headers = {Authorization: `Bearer ${login.searchParams.get('token')}`}
    const answer = await fetch(`${login.origin}/metrics`, {headers})
    const checked = spawnSync('promtool', ['check', 'metrics'], {input: await answer.text(), encoding: 'utf8'})
    expect([checked.status, checked.stdout, checked.stderr]).to.deep.equal([0, '', ''])
  })

  it('the daemon exits on SIGTERM although a page is open', async () => {
    await visit({})
    server.kill('SIGTERM')
    expect(await once(server, 'exit')).to.deep.equal([0, null])
  })
})
