import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

const WIDTH = 80
const GUEST = 'a-guest-with-a-long-name'
const SNAPSHOT = 'before-the-upgrade-to-the-next-release'

interface Route {
  readonly list: string
  /** Captures the cells that a person copies from the first row. */
  readonly row: RegExp
  readonly next: (...cells: string[]) => string
  /** The JSON field that identifies the thing in the output of both commands. */
  readonly field: string
}

const FIRST_CELL = /^(\S+)/
const ROUTES: readonly Route[] = [
  {list: 'vm list --sort name', row: /^ *\d+ +(\S+)/, next: (name) => `vm show ${name}`, field: 'vmid'},
  {list: 'lxc list', row: /^ *\d+ +(\S+)/, next: (name) => `lxc show ${name}`, field: 'vmid'},
  {
    list: 'backup list git --older-than 2d',
    row: /^(\S+ \S+) +\d+ +(\S+)/,
    next: (time, guest) => `backup show "${guest}@${time}"`,
    field: 'volume',
  },
  {
    list: 'snapshot list',
    row: /^(\S+) .*\n\W*(\S+)/,
    next: (guest, name) => `snapshot show ${guest} ${name}`,
    field: 'name',
  },
  {
    list: 'task list --type qmsnapshot',
    row: new RegExp(`^(\\S+) .* snapshot of ${GUEST} `),
    next: (id) => `task log ${id}`,
    field: 'upid',
  },
  {list: 'job list --sort id', row: FIRST_CELL, next: (id) => `job show ${id}`, field: 'id'},
  {
    list: 'storage content nas --type backup',
    row: FIRST_CELL,
    next: (volume) => `backup show ${volume}`,
    field: 'volume',
  },
  {list: 'autopilot runs', row: FIRST_CELL, next: (id) => `autopilot runs ${id}`, field: 'startedAt'},
]

describe(`lists at ${WIDTH} columns`, () => {
  const homelab = useHomelab({
    cluster: {fixture: 'demo-backups'},
    shared: true,
    defaults: () => ({env: {TERM: 'dumb'}, terminalWidth: WIDTH}),
  })

  before(async () => {
    // `autopilot init` must not find this machine's restic or Docker.
    await homelab.run('autopilot init --yes', {env: {PATH: homelab.folder.path}})
    // With a stopped clock, a run and its step have the same start time.
    const nowMs = Date.now()
    await homelab.run('autopilot backup run dns', {runtime: {now: () => nowMs}})

    for (const line of [
      `vm rename scratch ${GUEST}`,
      `snapshot create ${GUEST} ${SNAPSHOT}`,
      'job create db --id backup-0a1b2c3d-4e5f --schedule mon..fri --storage nas',
    ]) {
      await homelab.run(line)
    }
  })

  for (const TZ of ['America/Los_Angeles', 'Pacific/Auckland']) {
    for (const {field, list, next, row} of ROUTES) {
      it(`a row of "${list}" leads the next command to the same thing in ${TZ}`, async () => {
        const [listed] = await homelab.json(list, {env: {TZ}})
        const {stdout} = await homelab.run(`${list} --no-header`, {env: {TZ}})
        expect(stdout).to.match(row)
        expect(stdout.split('\n').filter((line) => line.length > WIDTH)).to.deep.equal([])

        const cells = row.exec(stdout)!.slice(1)
        const reached = await homelab.json(next(...cells), {env: {TZ}})
        expect([reached].flat()[0]).to.have.property(field, listed[field])
      })
    }
  }

  it('autopilot check prints the whole problem', async () => {
    const service = {name: 'db', type: 'vm', health_checks: [{type: 'tcp', host: '198.51.100.7', port: 443}]}
    homelab.folder.write('checks.yaml', JSON.stringify({monitoring: {failure_threshold: 1}, services: [service]}))
    const {stdout} = await homelab.run('autopilot check db --file checks.yaml', {exitCode: 10})
    expect(stdout.replaceAll(/\s+/g, ' ')).to.contain('the simulator cannot connect to 198.51.100.7')
  })
})
