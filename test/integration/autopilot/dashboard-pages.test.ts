import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {NOON} from '../../helpers/cli/program.js'
import {textOf, withDaemon} from '../../helpers/dashboard-visitor.js'
import {useHomelab} from '../../helpers/fixture.js'

const FILE = 'homelab-autopilot.yaml'
const LONG_AGO = new Date('2020-01-01')

const column = (rows: readonly object[], key: string): string[] => rows.map((row) => String(Reflect.get(row, key)))

describe('the pages of the dashboard and their commands', () => {
  const homelab = useHomelab({cluster: {fixture: 'demo-backups'}})
  const at = (name: string): string => path.join(homelab.folder.path, name)
  const photos = () => ({name: 'photos', type: 'generic', backup_paths: [at('photos')]})

  function configure(services: readonly object[], more: object = {}): void {
    const backup = {root: at('backups'), fallback_storage: 'nas', retention: {keep_last: 9}}
    homelab.folder.write(FILE, JSON.stringify({timezone: NOON, backup, services, ...more}))
  }

  beforeEach(() => {
    for (let number = 0; number < 40; number++) {
      fs.utimesSync(homelab.folder.write(`photos/${number}.jpg`, `picture ${number}`), LONG_AGO, LONG_AGO)
    }
  })

  it('each page shows the data in the JSON of its command', async () => {
    const snapshots = [{name: 'hourly', guests: ['dns'], schedule: 'yearly', keep: 3}]
    configure([photos(), {name: 'dns', type: 'lxc', update: {strategy: 'apt', watch: '0s'}}], {snapshots})
    await homelab.run('autopilot backup run photos')
    for (let number = 0; number < 33; number++) fs.rmSync(at(`photos/${number}.jpg`))

    await homelab.run('autopilot backup run photos', {exitCode: 'any'})
    await homelab.run('autopilot update dns --yes')
    const json = (line: string) => homelab.json(`autopilot ${line}`, {exitCode: 'any'})
    const status: {findings?: object[]}[] = await json('status')
    const runs = await json('runs')
    const update = runs.find(({kind}: {kind: string}) => kind === 'update').run
    const schedule = await json('schedule --service dns')
    const expected: Record<string, string[]> = {
      '/': [
        ...column(status, 'name'),
        ...column(
          status.flatMap(({findings = []}) => findings),
          'id',
        ),
      ],
      '/runs': column(runs, 'run'),
      [`/runs/${update}`]: (await json(`runs ${update}`))[0].result.warnings.map((text: string) => text.slice(0, 22)),
      '/services/photos': column(await json('backup list photos'), 'id'),
      '/services/dns': [`schedule ${schedule.schedule} (${schedule.timeZone}), by job ${schedule.job}`],
      '/services/photos/find?q=3': column(await json('backup find 3 photos'), 'path'),
      '/services/photos/changes': column((await json('backup diff photos')).files, 'path'),
      '/alerts': column(
        status.flatMap(({findings = []}) => findings),
        'id',
      ),
      '/configuration': [schedule.file],
    }

    await withDaemon(homelab, async (visitor) => {
      for (const [page, values] of Object.entries(expected)) {
        const {html} = await visitor.open(page)
        expect(values, page).not.to.have.length(0)
        for (const value of values) expect(html, page).to.contain(value)
      }

      expect(await visitor.read('/runs')).to.contain(`backup by job ${schedule.job}`)
      const series = await visitor.waitFor('/services/dns', /The series/)
      expect(textOf(series)).to.contain('The series hourly has the schedule yearly , and keeps 3')
    })
  })

  it("a restore's plan uses the configured time zone, and trims the target folder", async () => {
    const zone = {timezone: 'Asia/Kolkata', dashboard: {url: 'https://lab.example.org/homelab/'}}
    configure([photos(), {name: 'dns', type: 'lxc'}], zone)
    expect((await homelab.run('autopilot validate')).stderr).to.contain('dashboard.url has the path /homelab,')
    await homelab.run('autopilot backup run photos')
    const [{createdAt}] = await homelab.json('autopilot backup list dns')
    const time = new Date(createdAt).toLocaleString('en-GB', {
      timeZone: zone.timezone,
      dateStyle: 'medium',
      timeStyle: 'short',
    })
    await withDaemon(homelab, async (visitor) => {
      expect(await visitor.read('/services/dns/do/restore')).to.contain(`(${time})`)
      const {html} = await visitor.open(`/services/photos/do/restore?to=+${at('out')}+`)
      expect(html).to.contain(`name="to" value="${at('out')}"`)
    })
  })

  it('a run keeps its finding after that has closed', async () => {
    configure([photos()])
    await homelab.run('autopilot backup run')
    for (let number = 0; number < 33; number++) fs.rmSync(at(`photos/${number}.jpg`))

    const [{findings, run}] = (await homelab.json('autopilot backup run', {exitCode: 'any'})).results
    const [held] = findings[0].heldRuns
    const {id} = (await homelab.json('autopilot backup list photos')).find(
      (backup: {run: string}) => backup.run === held,
    )
    expect((await homelab.run(`autopilot restore photos --backup ${id}`)).stdout).to.contain('the next backup closes')
    await homelab.run(`autopilot ack ${findings[0].id} --yes`)

    await withDaemon(homelab, async (visitor) => {
      expect(await visitor.read('/runs')).to.contain('done, with 1 finding')
      expect(await visitor.read(`/runs/${run}`)).to.contain('lost 33 of 40 files')
    })
    expect((await homelab.run('autopilot runs -o table')).stdout).to.contain('1 finding')
  })

  it('an update that nothing has confirmed says so, and names the reboot that it needs', async () => {
    configure([{name: 'dns', type: 'lxc', backup: false, update: {strategy: 'apt', watch: '0s'}}])
    const [{vmid}] = await homelab.json('proxmox lxc list -l name=dns')
    await homelab.cluster.simulator.faults.add({kind: 'needs-reboot', vmid})

    const {html, id} = await withDaemon(homelab, async (visitor) => {
      expect(await visitor.read('/services/dns')).not.to.contain('Roll back')
      expect(await visitor.read(await visitor.submit('/services/dns/do/check-updates'))).to.contain('2 updates')
      const updated = await visitor.run('/services/dns/do/update')
      expect(await visitor.read('/services/dns'))
        .to.contain('Roll back')
        .and.contain('a reboot is required')
        .and.contain('updated, not confirmed')
      await visitor.run('/services/dns/do/rollback')
      expect(await visitor.read('/services/dns')).not.to.contain('Roll back')
      return updated
    })
    for (const text of [textOf(html), (await homelab.run(`autopilot runs ${id} -o table`)).output]) {
      expect(text).to.contain('updated, not confirmed').and.contain('a reboot is required')
    }
  })

  it('a backup without its disk waits for it', async () => {
    configure([photos()])
    await homelab.run('autopilot backup run')
    fs.renameSync(at('backups'), at('away'))
    await withDaemon(homelab, async (visitor) => {
      const {html} = await visitor.run('/runs')
      expect(textOf(html)).to.contain('waits for its disk').and.not.contain('interrupted')
      expect(await visitor.read('/runs')).to.contain('waits for its disk')
    })
  })

  it('restores a guest twice under free names, and leaves the copies out of the disaster table', async () => {
    configure([{name: 'dns', type: 'lxc'}])
    const lost = async () => JSON.stringify(await homelab.json('autopilot status --lost home', {exitCode: 'any'}))
    await withDaemon(homelab, async (visitor) => {
      await visitor.run('/services/dns/do/restore')
      const {html} = await visitor.run('/services/dns/do/restore')
      expect(textOf(html))
        .to.contain('dns-restored-2')
        .and.match(/to connect it: .*--link-up.*to start it: .*lxc start/)

      const taken = await visitor.open('/services/dns/do/restore?as=dns-restored')
      expect(taken.html).to.contain('name="as"').and.contain('Choose another name')
    })
    expect(await lost())
      .to.contain('"dns"')
      .and.not.contain('dns-restored')
  })

  it('restores the backup before a damaged one at the first try, into the home folder for ~', async () => {
    configure([photos()])
    await homelab.run('autopilot backup run')
    const [{backup}] = (await homelab.json('autopilot backup run')).results
    const [archive = ''] = fs.globSync(at(`backups/photos/${backup}.tar.{gz,zst}`))
    fs.writeFileSync(archive, fs.readFileSync(archive).fill(0, 100, 200))
    await homelab.run('autopilot backup verify', {exitCode: 'any'})

    await withDaemon(homelab, async (visitor) => {
      const page = '/services/photos/do/restore?to=~/out'
      expect(await visitor.read(page)).to.contain('skipped the newer backup')
      await visitor.run(page)
    })
    await homelab.run('autopilot restore photos --to=~/again')
    expect(fs.readdirSync(at('home'))).to.include.members(['out', 'again'])
  })

  it('a start keeps a mute for a fixed time, and Unmute explains a mute of everything', async () => {
    configure([
      {name: 'dns', type: 'lxc'},
      {...photos(), depends_on: ['dns']},
    ])
    await withDaemon(homelab, async (visitor) => {
      expect(await visitor.read('/services/dns/do/stop')).to.contain('depend on it, and are not stopped: photos')
      await visitor.run('/services/dns/do/stop')
      await visitor.submit('/services/dns/do/mute?for=168')
      await visitor.run('/services/dns/do/start')
      expect(await visitor.read('/services/dns')).to.contain('muted until')

      await homelab.run('autopilot mute --all --for 1h')
      expect(await visitor.read('/services/photos/do/mute?for=off')).to.contain('all alerts are still muted')
    })
  })

  it('pages that read backups do not refresh themselves, and an error keeps the case of a name', async () => {
    configure([photos(), {name: 'dns', type: 'lxc', update: {strategy: 'apt', watch: '0s'}}])
    await homelab.run('autopilot backup run photos')
    await withDaemon(homelab, async (visitor) => {
      for (const page of ['find?q=1', 'changes', 'files', `versions?path=${at('photos/1.jpg')}`]) {
        expect((await visitor.open(`/services/photos/${page}`)).html, page).to.contain('data-static')
      }

      expect(await visitor.read('/services/dns/do/rollback')).to.contain('dns has no snapshot')
    })
  })
})
