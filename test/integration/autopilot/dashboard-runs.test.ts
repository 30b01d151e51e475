import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {withDaemon} from '../../helpers/dashboard-visitor.js'
import {useHomelab} from '../../helpers/fixture.js'

const FILE = 'homelab-autopilot.yaml'
const LONG_AGO = new Date('2020-01-01')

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
