import {execFileSync, spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import type {Browser, BrowserContextOptions, Locator, Page} from 'playwright-core'
import {NOON, PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {stopDaemon} from '../helpers/cli/run-process.js'
import {DESKTOP, expectUsable, launchChromium, PHONE, SMALL_PHONE} from '../helpers/programs/browser.js'

const HOSTILE = `<img src=x onerror=alert(1)> "a"\n'b' %0A\r$(id) é.jpg`
const ALBUM = Array.from({length: 12}, (_, number) => `trip/${number}.jpg`)
const LONG_AGO = new Date('2020-01-01')

describe('deleted files in the dashboard', () => {
  let home: string
  let browser: Browser
  let server: ChildProcess | undefined

  const at = (name: string): string => path.join(home, 'photos', name)
  const read = (name: string): string => fs.readFileSync(at(name), 'utf8')
  const env = () => ({PATH: process.env.PATH, HOME: home, HOMELAB_CONFIG_DIR: home})
  const run = (...words: string[]): string =>
    execFileSync(RUNTIME, [PROGRAM, 'autopilot', ...words], {env: env(), encoding: 'utf8', stdio: 'pipe'}).trim()

  before(async () => (browser = await launchChromium()))
  after(() => browser.close())

  beforeEach(() => {
    home = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-deleted-')))
    for (const name of [...ALBUM, 'family/edited.jpg', 'family/blurry.jpg', 'cat.jpg', HOSTILE]) {
      fs.mkdirSync(path.dirname(at(name)), {recursive: true})
      fs.writeFileSync(at(name), name)
      fs.utimesSync(at(name), LONG_AGO, LONG_AGO)
    }

    const services = [{name: 'photos', type: 'generic', backup_paths: [path.join(home, 'photos')]}]
    const backup = {root: path.join(home, 'backups'), retention: {keep_last: 20}}
    fs.writeFileSync(path.join(home, 'homelab-autopilot.yaml'), JSON.stringify({timezone: NOON, backup, services}))
    run('backup', 'run')
  })

  afterEach(async () => {
    await Promise.all(browser.contexts().map((context) => context.close()))
    await stopDaemon(server)
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  })

  /** Deletes an album, backs up again, and then changes another album. */
  function loseAlbum(): void {
    fs.rmSync(at('trip'), {recursive: true})
    fs.rmSync(at('family/blurry.jpg'))
    run('backup', 'run')
    fs.writeFileSync(at('family/new.jpg'), 'new')
    fs.writeFileSync(at('family/edited.jpg'), 'edit')
  }

  function expectOnlyAlbumIsBack(): void {
    expect(ALBUM.map(read)).to.deep.equal(ALBUM)
    expect(fs.readdirSync(at('family'))).to.have.members(['edited.jpg', 'new.jpg'])
    expect(['family/new.jpg', 'family/edited.jpg'].map(read)).to.deep.equal(['new', 'edit'])
  }

  async function follow(control: Locator): Promise<void> {
    await Promise.all([control.page().waitForEvent('load'), control.press('Enter')])
  }

  const link = (page: Page, name: string): Locator => page.getByRole('link', {name, exact: true})
  const button = (page: Page, name: string): Locator => page.getByRole('button', {name, exact: true})

  /** Starts the daemon, logs in, and opens the page of the service. */
  async function open(options: BrowserContextOptions): Promise<Page> {
    const words = [PROGRAM, 'autopilot', 'serve', '--listen', '127.0.0.1:0']
    server = spawn(RUNTIME, words, {stdio: ['ignore', 'pipe', 'inherit'], env: env()})
    const [line] = (await once(server.stdout!.setEncoding('utf8'), 'data')) as [string]
    const context = await browser.newContext(options)
    context.setDefaultTimeout(0)
    const page = await context.newPage()
    await page.goto(new URL('/services/photos', /http\S+/.exec(line)![0]).href)
    await page.fill('[name=token]', fs.readFileSync(path.join(home, 'state/autopilot/dashboard-token'), 'utf8').trim())
    await follow(button(page, 'Log in'))
    return page
  }

  async function confirm(page: Page): Promise<void> {
    await follow(button(page, 'Restore missing files'))
    while ((await page.locator('[data-busy]').count()) > 0) await page.reload()
    expect(await page.textContent('[role=status]')).to.contain('1 ok')
  }

  async function marks(page: Page): Promise<string[]> {
    const texts = await page.locator('td:has(input)').allTextContents()
    return texts.map((text) => text.replaceAll(/\s+/g, ' '))
  }

  it('the file browser gets back hundreds of selected files with long names', async () => {
    const names = Array.from({length: 400}, (_, number) => `${'Sommerferien in Österreich '.repeat(5)}${number}.jpg`)
    for (const name of names) fs.writeFileSync(at(name), name)

    run('backup', 'run')
    for (const name of names) fs.rmSync(at(name))

    const page = await open({viewport: SMALL_PHONE})
    await follow(link(page, 'Browse files'))
    await page.evaluate("for (const box of document.querySelectorAll('[type=checkbox]')) box.checked = true")
    await follow(button(page, 'Restore selected'))
    await expectUsable(page)
    await confirm(page)
    expect(names.map(read)).to.deep.equal(names)
  })

  it('a page says since when it has no connection, until the daemon is back', async () => {
    const page = await open({viewport: SMALL_PHONE})
    const notice = page.locator('[data-connection]')
    await page.waitForSelector('[data-busy]', {state: 'detached'})
    expect(await notice.isVisible()).to.equal(false)

    await stopDaemon(server)
    await notice.waitFor()
    expect(await notice.textContent()).to.match(/^No connection to the daemon since .*\d\d:\d\d/)
    expect(await page.title()).to.contain('No connection')
    await expectUsable(page)

    const words = [PROGRAM, 'autopilot', 'serve', '--listen', new URL(page.url()).host]
    server = spawn(RUNTIME, words, {stdio: 'ignore', env: env()})
    await notice.waitFor({state: 'hidden'})
    expect(await page.title()).not.to.contain('No connection')
  })

  it("a page takes a proxy's error for a lost connection", async () => {
    const page = await open({viewport: DESKTOP})
    await page.route('**/*', (route) =>
      route.fulfill({status: 502, contentType: 'text/html', body: '<main>Bad Gateway'}),
    )
    await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    await page.locator('[data-connection]').waitFor()
    expect(await page.textContent('main')).to.contain('photos')
  })

  for (const [device, viewport] of Object.entries({desktop: DESKTOP, phone: PHONE})) {
    it(`the file browser gets back an album that was deleted before the newest backup, on a ${device}`, async () => {
      loseAlbum()
      fs.rmSync(at('cat.jpg'))
      const page = await open({viewport})
      expect(await page.textContent('.paths')).to.contain(path.join(home, 'photos'))
      await expectUsable(page)
      await follow(link(page, 'Browse files'))
      await expectUsable(page)
      await follow(page.getByRole('link', {name: /without the \d+ lost files/}))
      expect(await marks(page)).to.deep.equal(['family/ 1 file deleted', 'trip/ deleted, 12 files', 'cat.jpg deleted'])
      await page.getByLabel('Select trip').press('Space')
      await expectUsable(page)
      await follow(button(page, 'Restore selected').first())
      expect(await page.textContent('pre')).to.contain('12 missing files')
      await expectUsable(page)
      await confirm(page)
      expect(await page.textContent('main')).to.contain('put back 12 missing files')
      await expectUsable(page)
      expectOnlyAlbumIsBack()
      expect(fs.existsSync(at('cat.jpg'))).to.equal(false)
    })
  }

  for (const [device, viewport] of Object.entries({desktop: DESKTOP, phone: PHONE})) {
    it(`the search and the changes of a backup each bring back a deleted file, on a ${device}`, async () => {
      for (const name of ['family/blurry.jpg', HOSTILE]) fs.rmSync(at(name))

      run('backup', 'run')
      const page = await open({viewport})
      const service = page.url()
      await follow(link(page, 'Browse files'))
      await page.getByLabel('File name').fill('BLUR')
      await follow(button(page, 'Search all backups'))
      expect(await page.locator('tbody tr').allTextContents()).to.have.length(1)
      await expectUsable(page)
      await follow(link(page, 'Restore'))
      await confirm(page)
      expect(read('family/blurry.jpg')).to.equal('family/blurry.jpg')

      await page.goto(service)
      await follow(link(page, 'Changes').first())
      expect(await page.textContent('main')).to.contain('0 added, 0 changed, 2 deleted')
      await expectUsable(page)
      await follow(link(page, 'Restore').first())
      await confirm(page)
      expect(read(HOSTILE)).to.equal(HOSTILE)
    })
  }

  it('the button "Restore the held backup" puts back only the lost album', async () => {
    loseAlbum()
    const page = await open({viewport: DESKTOP})
    await follow(link(page, 'Restore the held backup').first())
    await confirm(page)
    expectOnlyAlbumIsBack()
  })

  it('the button "Restore the held backup" brings an overwritten album back into a folder', async () => {
    for (const name of ALBUM) fs.writeFileSync(at(name), 'encrypted by ransomware')

    run('backup', 'run')
    const page = await open({viewport: DESKTOP})
    await follow(link(page, 'Restore the held backup').first())
    const folder = await page.inputValue('[name=to]')
    await follow(button(page, 'Restore to a folder'))
    await page.waitForSelector('[role=status] >> text=1 ok')
    expect(ALBUM.map((name) => fs.readFileSync(folder + at(name), 'utf8'))).to.deep.equal(ALBUM)
  })

  it('the button "Restore" offers the backup that has the lost album first', async () => {
    loseAlbum()
    const page = await open({viewport: DESKTOP})
    await follow(link(page, 'Restore').first())
    await follow(link(page, 'Use backup 1'))
    await confirm(page)
    expect(ALBUM.map(read)).to.deep.equal(ALBUM)
  })

  it('a restore in place names the files that it would replace or move aside', async () => {
    loseAlbum()
    const page = await open({viewport: DESKTOP})
    await follow(link(page, 'Restore the held backup'))
    await follow(link(page, 'Restore everything in place instead'))
    expect(await page.textContent('pre')).to.match(/replaced:\s+\S+edited\.jpg\n.*moved aside:\s+\S+new\.jpg/)
  })

  it('restores a selection with a hostile name from an old backup, without JavaScript', async () => {
    for (const name of ['cat.jpg', 'family/blurry.jpg', HOSTILE]) fs.rmSync(at(name))

    for (let night = 0; night < 2; night++) run('backup', 'run')

    const page = await open({viewport: PHONE, javaScriptEnabled: false})
    await follow(link(page, 'Restore').first())
    expect(await button(page, 'Restore missing files').isDisabled()).to.equal(true)
    expect(await page.textContent('p.actions:has(a.primary)')).to.match(/deleted before this backup.*Browse deleted/)
    await follow(link(page, 'Browse deleted files, also in older backups'))
    expect(await marks(page)).to.deep.equal([])
    await follow(link(page, 'Search 1 older backup for deleted files'))
    await follow(button(page, 'Restore selected'))
    expect(await page.textContent('main')).to.match(/no file is selected/i)
    await page.goBack()
    expect(await page.locator('img').count()).to.equal(0)
    for (const name of ['Select <img', 'Select family']) await page.getByLabel(name).check()

    await follow(button(page, 'Restore selected'))
    await follow(button(page, 'Show what it does'))
    await confirm(page)
    expect([HOSTILE, 'family/blurry.jpg'].map(read)).to.deep.equal([HOSTILE, 'family/blurry.jpg'])
    expect(fs.existsSync(at('cat.jpg'))).to.equal(false)
  })

  it('refuses a selection that is forged, changed after its preview, or sent with a view token', async () => {
    for (const name of ['cat.jpg', 'trip']) fs.rmSync(at(name), {recursive: true})

    const page = await open({javaScriptEnabled: false})
    const restore = `${page.url()}/do/restore`
    const preview = (file: string) => page.goto(`${restore}?${new URLSearchParams({path0: file})}`)
    for (const file of ['/etc/passwd', `${at('trip')}/../../backups`, 'cat.jpg', '/.homelab', `${at('cat.jpg')}\0`]) {
      expect((await preview(file))!.status(), file).to.be.within(400, 499)
    }

    await preview(at('cat.jpg'))
    const form: Record<string, string> = {}
    for (const field of await page.locator('form.action :is(input, select)').all()) {
      form[(await field.getAttribute('name'))!] = await field.inputValue()
    }

    const {origin} = new URL(restore)
    const post = async (fields: Record<string, string>, headers: Record<string, string> = {}): Promise<number> =>
      (await page.request.post(restore, {form: {...form, ...fields}, headers: {Origin: origin, ...headers}})).status()
    const viewer = {Authorization: `Bearer ${run('token', 'create', 'tablet', '--scope', 'view')}`}
    expect(await post({path0: at('trip')})).to.equal(409)
    expect(await post({key: ''})).to.equal(403)
    expect(await post({}, {Origin: 'https://evil.example'})).to.equal(403)
    expect(await post({}, viewer)).to.equal(403)
    expect((await fetch(`${origin}/services/photos/files`, {headers: viewer})).status).to.equal(403)
    expect(fs.readdirSync(at(''))).to.have.members(['family', HOSTILE])
    expect(await post({})).to.equal(200)
  })
})
