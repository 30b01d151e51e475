import fs from 'node:fs'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'
import {freePort} from '../../helpers/network/free-port.js'

const FILE = 'homelab-autopilot.yaml'
const LONG_AGO = new Date('2020-01-01')

/** A browser without JavaScript that has logged in to a daemon. */
class Visitor {
  private constructor(
    private readonly origin: string,
    private readonly session: string,
    private readonly cookie: string,
  ) {}

  static async logIn(origin: string, token: string): Promise<Visitor> {
    const {headers} = await fetch(`${origin}/?token=${token}`, {redirect: 'manual'})
    return new Visitor(origin, headers.get('Location')!.slice(0, -1), headers.get('Set-Cookie')!.split(';')[0]!)
  }

  async open(page: string, form?: Readonly<Record<string, string>>) {
    const response = await fetch(this.origin + this.session + page, {
      headers: {Cookie: this.cookie, Origin: this.origin},
      ...(form && {method: 'POST', body: new URLSearchParams(form)}),
    })
    const html = (await response.text()).replaceAll(this.session, '').replaceAll('&amp;', '&')
    return {html, status: response.status, page: response.url.slice(this.origin.length + this.session.length)}
  }

  /** Opens a page again until it contains a text. */
  async waitFor(page: string, text: RegExp): Promise<string> {
    for (;;) {
      const {html} = await this.open(page)
      if (text.test(html)) return html

      await sleep(20)
    }
  }

  /** Submits the form of a page to the page itself, and returns the path of the next page. */
  async submit(page: string): Promise<string> {
    const inputs = (await this.open(page)).html.matchAll(/<input type="hidden" name="(\w+)" value="([^"]*)"/g)
    const next = await this.open(page, Object.fromEntries([...inputs].map(([, name, value]) => [name, value])))
    expect(next.status, next.html).to.equal(200)
    return next.page
  }

  /** Starts a run, and returns its ID and its page once it has ended. */
  async run(page: string): Promise<{id: string; html: string}> {
    const next = await this.submit(page)
    return {id: path.basename(next), html: await this.waitFor(next, /role="status">/)}
  }
}

/** Runs the daemon during `use`, and logs in with `token`, or else with full access. */
async function withDaemon<T>(homelab: Fixture, use: (visitor: Visitor) => Promise<T>, token?: string): Promise<T> {
  const address = `127.0.0.1:${await freePort()}`
  let onListening = (): void => {}
  const listening = new Promise<void>((resolve) => (onListening = resolve))
  const stdout = {isTTY: false, write: () => onListening()}
  const serving = homelab.start(`autopilot serve --listen ${address}`, {runtime: {stdout}})
  await Promise.race([listening, serving])
  try {
    const secret = token ?? homelab.folder.read('state/autopilot/dashboard-token').trim()
    return await use(await Visitor.logIn(`http://${address}`, secret))
  } finally {
    serving.signal('SIGTERM')
    await serving
  }
}

describe('runs on the dashboard', () => {
  const homelab = useHomelab({cluster: 'manual', loggedIn: false})
  const at = (name: string): string => path.join(homelab.folder.path, name)

  beforeEach(() => {
    for (let number = 0; number < 40; number++) {
      fs.utimesSync(homelab.folder.write(`photos/${number}.jpg`, `picture ${number}`), LONG_AGO, LONG_AGO)
    }

    const services = [{name: 'photos', type: 'generic', backup_paths: [at('photos')]}]
    homelab.folder.write(FILE, JSON.stringify({backup: {root: at('backups')}, services}))
  })

  it('"Back up everything now" stores the recovery bundle', async () => {
    await withDaemon(homelab, (visitor) => visitor.run('/runs'))
    expect(await homelab.json('autopilot backup list _cluster')).not.to.have.length(0)
  })

  it('a backup that finds lost files shows the notice, and how to get them back', async () => {
    await homelab.run('autopilot backup run')
    for (let number = 0; number < 33; number++) fs.rmSync(at(`photos/${number}.jpg`))

    const {html, id} = await withDaemon(homelab, (visitor) => visitor.run('/services/photos/do/backup'))
    expect(html).to.contain('lost 33 of 40 files').and.contain('Restore the held backup')
    expect(html).to.contain('done, with 1 finding').and.not.contain('state good')
    expect((await homelab.run(`autopilot runs ${id} -o table`)).output).to.contain('lost 33 of 40 files')
  })

  it('a failed restore test gives its reason, also in autopilot runs', async () => {
    await homelab.run('autopilot backup run')
    const archive = fs.readdirSync(at('backups/photos')).find((name) => /\.tar\.\w+$/.test(name))!
    const file = at(`backups/photos/${archive}`)
    fs.writeFileSync(file, fs.readFileSync(file).fill(0, 100, 200))

    const {html, id} = await withDaemon(homelab, (visitor) => visitor.run('/services/photos/do/restore-test'))
    const [{outcome, result, summary}] = await homelab.json(`autopilot runs ${id}`)
    expect([outcome, summary]).to.deep.equal(['failed', result.message])
    expect(html).to.contain(summary.slice(0, 20))
  })

  it('the steps of a copy link to their service', async () => {
    fs.mkdirSync(at('usb'))
    await homelab.run(`autopilot add copy ${at('usb')} --name usb --removable`)
    await homelab.run('autopilot backup run')
    const {run} = (await homelab.json('autopilot runs')).find(({kind}: {kind: string}) => kind === 'copy')

    const {html} = await withDaemon(homelab, (visitor) => visitor.open(`/runs/${run}`))
    expect(html).to.contain('<a href="/services/photos">photos@usb</a>')
  })

  it("a view token is not offered the daemon's log, and gets a page that explains the refusal", async () => {
    const {token} = await homelab.json('autopilot token create family --scope view')
    const [runs, log] = await withDaemon(
      homelab,
      (visitor) => Promise.all([visitor.open('/runs'), visitor.open('/log')]),
      token,
    )
    expect(runs.html).not.to.contain('/log"')
    expect(log.status).to.equal(403)
    expect(log.html).to.contain('needs the scope').and.contain('Back to the overview')

    expect((await withDaemon(homelab, (visitor) => visitor.open('/runs'))).html).to.contain('/log"')
  })
})

describe('a finding of the backup audit on the dashboard', () => {
  const homelab = useHomelab({cluster: {fixture: 'demo-backups'}, loggedIn: false})

  it('has an Ignore button, also in the advice for a guest without an entry in the config file', async () => {
    const {fingerprint, tokenId, tokenSecret, url} = homelab.cluster.simulator
    await homelab.run(`auth login ${url} --fingerprint ${fingerprint} --token-id ${tokenId} --secret-stdin`, {
      stdin: tokenSecret,
    })
    homelab.folder.write(FILE, 'guests: all\nbackup: {fallback_storage: nas}')
    await homelab.run('autopilot backup run db')
    const {findings} = await homelab.json('autopilot status db', {exitCode: 'any'})
    const {id} = findings.find(({message}: {message: string}) => message.includes('scsi1'))
    const action = `/services/db/do/ignore?finding=${id}`

    await withDaemon(homelab, async (visitor) => {
      expect((await visitor.open('/services/db')).html).to.contain(`<a href="${action}">Ignore</a>`)
      const advice = await visitor.waitFor('/backups', /class="survival"/)
      expect(advice).to.contain(action).and.not.contain('not_backed_up')

      await visitor.submit(action)
      expect((await visitor.open('/services/db')).html).not.to.contain(id)
    })
    expect(homelab.folder.read()).to.contain('disk-excluded:100:')
  })
})
