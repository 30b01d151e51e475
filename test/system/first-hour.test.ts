import {once} from 'node:events'
import fs from 'node:fs'
import type {AddressInfo} from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import type {Browser, Page, ViewportSize} from 'playwright-core'
import {SMTPServer} from 'smtp-server'
import {demo} from '../../src/simulator/fixtures/demo.js'
import type {Fixture} from '../../src/simulator/fixtures/fixture.js'
import {HOMELAB, NOON} from '../helpers/cli/program.js'
import {DESKTOP, expectUsable, launchChromium, PHONE} from '../helpers/programs/browser.js'
import {startCluster} from '../helpers/proxmox/cluster.js'
import {PtySession} from '../helpers/terminal/pty.js'
import {GOOD} from '../helpers/updates/update-lab.js'
import {UpdatingGuests} from '../helpers/updates/updating-guests.js'

const ENTER = '\r'
const DOWN = '\u001B[B'
const PICTURE = Buffer.from('a picture of a beach')
/** A container with packages that can be updated. */
const SHOP = 200
/** `SERVICES=60` runs a short version. */
const MANY = Number(process.env['SERVICES'] ?? 200)

/** A cluster with `count` guests. The photos on this machine are one additional service. */
function houseWith(count: number): Fixture {
  const shop = demo.guests!.find(({vmid}) => vmid === SHOP)!
  const others = Array.from({length: count - 1}, (_, index) => ({
    ...shop,
    vmid: 1000 + index,
    config: {...shop.config, hostname: `service-${index}`},
  }))
  return {...demo, pools: [], guests: [shop, ...others]}
}

/** A first-time user, who only uses the commands, links and buttons shown on screen. */
describe('the first hour', () => {
  let browser: Browser
  let mail: SMTPServer
  const messages = new Map<string, string>()

  before(async () => {
    browser = await launchChromium()
    mail = new SMTPServer({
      disableReverseLookup: true,
      authOptional: true,
      disabledCommands: ['STARTTLS'],
      onData(stream, {envelope}, done) {
        const to = envelope.rcptTo[0]!.address
        void text(stream).then((message) => {
          messages.set(to, (messages.get(to) ?? '') + message)
          done()
        })
      },
    })
    mail.listen(0, '127.0.0.1')
    await once(mail.server, 'listening')
  })

  after(async () => {
    await browser?.close()
    await new Promise<void>((resolve) => mail.close(() => resolve()))
  })

  /** Answers the questions of `init`, and returns the address that logs in to the dashboard. */
  async function setUp(terminal: PtySession, address: string): Promise<string> {
    const {port} = mail.server.address() as AddressInfo
    terminal.type(`homelab autopilot init${ENTER}`)
    for (const [question, keys = ''] of [
      ['Which guests'],
      ['Storage for the backups'],
      ['Where does Docker run'],
      ['Back up a folder'],
      ['get alerts', DOWN],
      ['Your email address', address],
      ['Mail server', `127.0.0.1:${port}`],
      ['User name for the mail server'],
      ['Docker applications up to date', DOWN + DOWN],
      ['second copy'],
      ['Password of'],
      ['Did it arrive'],
      ['Save this setup'],
      ['Where should the autopilot run'],
      ['first backup now', DOWN],
      ['recovery kit for printing', DOWN],
    ]) {
      await terminal.sees(new RegExp(`${question}[^]*?\\u001B\\[\\d+G`))
      if (question === 'Did it arrive') expect(messages.get(address)).to.contain('test message')

      terminal.type(keys + ENTER)
    }

    return /http\S+$/.exec(await terminal.sees(/http\S+login=[\w-]{66}/))![0]
  }

  async function restorePicture(page: Page): Promise<void> {
    await page.click('a:text-is("photos")')
    await expectUsable(page)
    await page.click('a:text-is("Back up")')
    await expectUsable(page)
    await page.click('button:text("Back up")')
    await page.waitForSelector('[role=status] >> text=1 ok')
    await page.click('a:text-is("photos")')
    await page.click('a:text-is("Files")')
    await expectUsable(page)
    await page.click('a:text("trip")')
    const download = page.waitForEvent('download')
    await page.click('a:text("Download")')
    expect(fs.readFileSync(await (await download).path())).to.deep.equal(PICTURE)
  }

  async function updateAndRollBack(page: Page, version: () => string): Promise<void> {
    await page.click('a:text-is("dns")')
    for (const [action, wanted] of [
      ['Update', '2.0'],
      ['Roll back', '1.0'],
    ] as const) {
      await page.click(`a:text-is("${action}")`)
      await expectUsable(page)
      await page.click(`button:text-is("${action}")`)
      await page.waitForSelector('[role=status] >> text=1 ok')
      expect(version().trim()).to.equal(wanted)
      await expectUsable(page)
      await page.click('a:text-is("dns")')
    }
  }

  async function play(services: number, viewport: ViewportSize): Promise<void> {
    const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-hour-'))
    const guests = await UpdatingGuests.start()
    const cluster = await startCluster({speed: 100, fixture: houseWith(services - 1)})
    cluster.simulator.world.guestSystem = guests.system
    cluster.intercept = guests.follow
    guests.add(SHOP, GOOD)
    fs.mkdirSync(path.join(home, 'photos/trip'), {recursive: true})
    fs.writeFileSync(path.join(home, 'photos/trip/2.jpg'), PICTURE)
    fs.writeFileSync(path.join(home, 'homelab'), `#!/bin/sh\nexec ${HOMELAB} "$@"\n`, {mode: 0o755})
    // Imitate a container. With systemd, the autopilot would be installed on this machine.
    fs.writeFileSync(path.join(home, 'systemctl'), '#!/bin/sh\necho offline\n', {mode: 0o755})
    const places = {HOME: home, HOMELAB_CONFIG_DIR: home, HOMELAB_AUTOPILOT_LISTEN: '127.0.0.1:0'}
    const env = {...cluster.env, ...places, ...guests.env, PATH: `${home}:${guests.env.PATH}`, TERM: 'xterm', TZ: NOON}
    const terminal = new PtySession('exec sh -i', env, {cols: 100, rows: 60})
    const context = await browser.newContext({viewport})
    context.setDefaultTimeout(0)
    try {
      const address = `ann${services}@example.org`
      const login = await setUp(terminal, address)
      // As the comments in the file say.
      const file = path.join(home, 'homelab-autopilot.yaml')
      const edited = fs
        .readFileSync(file, 'utf8')
        .replace('#root: /mnt/backups', `root: ${home}/backups`)
        .replace('#- {name: photos', '- {name: photos')
        .replace('/srv/photos', path.join(home, 'photos'))
      fs.writeFileSync(file, edited)
      const page = await context.newPage()
      await page.goto(login)
      await expectUsable(page)
      await restorePicture(page)
      await page.click('a:text-is("Overview")')
      await updateAndRollBack(page, () => guests.version(SHOP))
      // It is sent after the run has ended.
      while (!messages.get(address)!.includes('dns: rolled back')) await sleep(50)
    } catch (error) {
      process.stdout.write(`${(await terminal.screen()).text}\n`)
      throw error
    } finally {
      await context.close()
      // Ends the daemon, which still writes to its folder.
      terminal.type('\u0003')
      terminal.type(`exit${ENTER}`)
      await terminal.exited
      await cluster.stop()
      guests.stop()
      fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
    }
  }

  it(`goes from the first question to a restored picture and a rolled back update, with 3 and with ${MANY} services`, async () => {
    const plays = [play(3, PHONE), play(MANY, DESKTOP)]
    // If one fails, the other one still needs the browser to clean up.
    await Promise.allSettled(plays)
    await Promise.all(plays)
  })
})
