import {EventEmitter, once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {json} from 'node:stream/consumers'
import {stripVTControlCharacters} from 'node:util'
import {expect} from 'chai'
import type {Browser, BrowserContext, Page} from 'playwright-core'
import {HOMELAB, NOON} from '../helpers/cli/program.js'
import {DESKTOP, expectUsable, launchChromium, PHONE} from '../helpers/programs/browser.js'
import {PtySession} from '../helpers/terminal/pty.js'

const ENTER = '\r'
const DOWN = '\u001B[B'
const PHOTOS = Array.from({length: 15}, (_, number) => `${number}.jpg`)
const NTFY_HIGH = 4

/** A prompt, and the keys to press before Enter. */
type Answer = readonly [prompt: string, keys?: string]

interface Alert {
  readonly title: string
  readonly message: string
  readonly priority: number
  readonly click?: string
}

/** A self-hosted ntfy server, and the phone that is subscribed to it. */
class Phone {
  readonly alerts: Alert[] = []
  readonly #events = new EventEmitter()
  readonly server = http.createServer((request, response) => {
    void json(request).then((alert) => {
      this.alerts.push(alert as Alert)
      this.#events.emit('alert')
      response.end('{}')
    })
  })

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`
  }

  async receives(title: RegExp): Promise<Alert> {
    for (;;) {
      const alert = this.alerts.find((received) => title.test(received.title))
      if (alert !== undefined) return alert

      await once(this.#events, 'alert')
    }
  }
}

/** A new user, who can type only the commands that a screen has shown. */
class User {
  /** The text of all terminals, alerts and pages so far. The README names the first command. */
  private seen = fs.readFileSync('README.md', 'utf8').match(/homelab autopilot init/)![0]
  private readonly terminals: PtySession[] = []

  constructor(private readonly env: Readonly<Record<string, string>>) {}

  reads(text: string): void {
    this.seen += `\n${text}`
  }

  /** Starts a command in a new terminal, and answers its prompts. */
  async starts(command: string, answers: readonly Answer[] = []): Promise<PtySession> {
    const shown = this.terminals.map(({output}) => stripVTControlCharacters(output))
    expect([this.seen, ...shown].join('\n')).to.contain(command)
    const terminal = new PtySession(`cd && exec ${command}`, this.env, {cols: 80, rows: 60})
    this.terminals.push(terminal)
    for (const [prompt, keys = ''] of answers) {
      // A prompt accepts keys once it has placed the cursor.
      await terminal.sees(new RegExp(`\\?(?:\\u001B\\[\\d+m| )*${prompt}[^]*?\\u001B\\[\\d+G`))
      terminal.type(keys + ENTER)
    }

    return terminal
  }

  /** Runs a command that must succeed, and returns its output. */
  async runs(command: string, answers: readonly Answer[] = []): Promise<string> {
    const terminal = await this.starts(command, answers)
    const exitCode = await terminal.exited
    const output = stripVTControlCharacters(terminal.output)
    expect(exitCode, output).to.equal(0)
    return output
  }

  async lastScreen(): Promise<string> {
    return (await this.terminals.at(-1)?.screen())?.text ?? ''
  }

  async closesTerminals(): Promise<void> {
    for (const terminal of this.terminals) terminal.type('\u0003')

    await Promise.all(this.terminals.map(({exited}) => exited))
  }
}

for (const viewport of [PHONE, DESKTOP]) {
  describe(`the first week, at ${viewport.width} pixels`, () => {
    const phone = new Phone()
    let home: string
    let browser: Browser
    let context: BrowserContext
    let user: User

    before(async () => {
      home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-week-'))
      for (const folder of ['documents', 'photos/trip', 'backups', 'usb']) {
        fs.mkdirSync(path.join(home, folder), {recursive: true})
      }

      for (const name of PHOTOS) fs.writeFileSync(path.join(home, 'photos/trip', name), `photo ${name}`)

      fs.writeFileSync(path.join(home, 'documents/taxes.txt'), 'paid')
      fs.writeFileSync(path.join(home, 'photos/cat.jpg'), 'purr')
      fs.writeFileSync(path.join(home, 'homelab'), `#!/bin/sh\nexec ${HOMELAB} "$@"\n`, {mode: 0o755})
      // With a running systemd, init would install a service on the machine that runs the tests.
      fs.writeFileSync(path.join(home, 'systemctl'), '#!/bin/sh\necho offline\n', {mode: 0o755})
      user = new User({
        HOME: home,
        HOMELAB_AUTOPILOT_LISTEN: '127.0.0.1:0',
        HOMELAB_CONFIG_DIR: path.join(home, 'config'),
        PATH: `${home}:${process.env.PATH}`,
        TERM: 'xterm',
        TZ: NOON,
      })
      await once(phone.server.listen(0, '127.0.0.1'), 'listening')
      browser = await launchChromium()
      context = await browser.newContext({viewport})
      context.setDefaultTimeout(0)
    })

    afterEach(async function () {
      if (this.currentTest?.isFailed()) process.stdout.write(`${await user.lastScreen()}\n`)
    })

    after(async () => {
      await browser?.close()
      await user?.closesTerminals()
      phone.server.close()
      fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
    })

    async function setUp(): Promise<void> {
      const daemon = await user.starts('homelab autopilot init', [
        ['Where does Docker run'],
        ['Back up a folder'],
        ['Folder to back up', '~/documents'],
        ['Where do you want to store', 'Another'],
        ['Folder for the backups', '~/documents/backups'],
        // That folder is refused, because it is inside the documents.
        ['Folder for the backups', '~/backups'],
        ['How do you want to get alerts', DOWN + DOWN],
        ['Where do you want to keep a second copy'],
        ['Encrypt the backups'],
        ['Save this setup'],
        ['Where should the autopilot run'],
        ['Make the first backup'],
        ['Save the recovery kit', DOWN],
      ])
      expect(await daemon.sees(/http\S+login=/)).to.contain('first backup: done and verified')

      await user.runs('homelab autopilot add folder', [['Folder to back up', '~/photos'], ['Name for its backups']])
      await user.runs('homelab autopilot backup run photos')
      await user.runs('homelab autopilot add copy', [
        ['Where do you want to keep a second copy', 'Another'],
        ['Folder or restic URL', '~/usb'],
        ['Is the disk always connected', DOWN],
        ['Encrypt the copies'],
        ['Destination name'],
      ])
      // The daemon copies the existing backups at once. Until it is done, no other run can copy to that disk.
      expect(await daemon.sees(/copy \S+: \d+ ok/)).to.match(/: 2 ok$/)
      await user.runs('homelab autopilot logs')
      const added = await user.runs('homelab autopilot add alert', [
        ['How do you want to get alerts', DOWN],
        ['ntfy server', phone.url],
        ['Access token'],
        ['A test alert was sent'],
      ])
      expect(added).to.contain('homelab autopilot serve --listen 0.0.0.0:8417')
      expect(phone.alerts[0]?.priority).to.be.below(NTFY_HIGH)
    }

    /** Opens the page of a service in a browser that has never logged in. */
    async function logIn(): Promise<Page> {
      const [loginLink] = /http\S+/.exec(await user.runs('homelab autopilot dashboard'))!
      const page = await context.newPage()
      await page.goto(new URL('/services/photos', loginLink).href)
      await expectUsable(page)
      user.reads(await page.innerText('body'))
      await page.getByLabel('login link').fill(loginLink)
      await page.getByRole('button', {name: 'Log in'}).click()
      await page.waitForURL('**/services/photos')
      await expectUsable(page)
      return page
    }

    async function restoreHeldBackup(page: Page): Promise<void> {
      await Promise.all([page.waitForEvent('load'), page.getByRole('link', {name: 'Restore the held backup'}).click()])
      await expectUsable(page)
      await page.getByRole('button', {name: 'Restore missing files'}).click()
      await page.waitForSelector('[role=status] >> text=1 ok')
      await page.getByRole('link', {name: 'Back up now'}).waitFor()
      await expectUsable(page)
    }

    async function openPage(page: Page, name: string): Promise<void> {
      const link = page.getByRole('navigation', {name: 'Pages'}).getByRole('link', {name})
      await Promise.all([page.waitForEvent('load'), link.click()])
      await expectUsable(page)
    }

    it('a new user adds a folder, a copy and alerts without editing YAML, and gets lost photos back', async () => {
      await setUp()

      const trip = path.join(home, 'photos/trip')
      fs.rmSync(trip, {recursive: true})
      // This run stands in for the next nightly backup.
      await user.runs('homelab autopilot backup run photos')
      const alert = await phone.receives(/^photos: /)
      expect(alert.message).to.contain('trip')
      expect(alert.message.split('\n').at(-1)).to.match(/^To get the files back, run: homelab autopilot /)

      expect(alert.click, 'link to a loopback address').to.equal(undefined)

      const page = await logIn()
      await openPage(page, 'Alerts')
      expect(await page.getByLabel('Open alerts').innerText()).to.contain('trip')
      await openPage(page, 'Backups')
      await openPage(page, 'Overview')
      await restoreHeldBackup(page)
      for (const name of PHOTOS) expect(fs.readFileSync(path.join(trip, name), 'utf8')).to.equal(`photo ${name}`)

      await openPage(page, 'Overview')
      expect(await page.innerText('main')).to.contain('Missing files were restored')
      await Promise.all([page.waitForEvent('load'), page.getByRole('link', {name: 'Back up now'}).click()])
      await page.getByRole('button', {name: 'Back up'}).click()
      await page.waitForSelector('[role=status] >> text=1 ok')
      await openPage(page, 'Overview')
      expect(await page.innerText('main'))
        .to.contain('usb')
        .and.not.contain('held')
    })
  })
}
