import {expect} from 'chai'
import {systemClock} from '../../../src/domain/time/clock.js'
import {useHomelab} from '../../helpers/fixture.js'
import type {TestCluster} from '../../helpers/proxmox/cluster.js'

describe('--all-contexts', () => {
  const homelab = useHomelab({cluster: 'manual', shared: true, loggedIn: false})
  let home: TestCluster, attic: TestCluster, parents: TestCluster

  const contextsIn = (rows: {context: string}[]) => [...new Set(rows.map(({context}) => context))]
  const contextOf = ({simulator}: TestCluster) => ({
    endpoints: [simulator.url],
    fingerprint: simulator.fingerprint,
    token: {id: simulator.tokenId, secret: simulator.tokenSecret},
  })

  function configure(changesToParents: object = {}): void {
    const contexts = {
      home: contextOf(home),
      attic: contextOf(attic),
      parents: {...contextOf(parents), ...changesToParents},
    }
    homelab.folder.write('config.yaml', JSON.stringify({contexts}))
  }

  /** Lets `parents` hang. Its two waits of five seconds pass as soon as no other server is being waited for. */
  function runWithHang(line: string, exitCode: number) {
    parents.intercept = () => ({holdRequest: () => new Promise(() => {})})
    const waiting = new Set<AbortSignal | undefined>()
    async function sleep(ms: number, signal?: AbortSignal): Promise<void> {
      if (ms !== 5000) return systemClock.sleep(ms, signal)

      waiting.add(signal)
      const isLast = () => waiting.size === 1 && parents.requests.length > 0
      while (!signal?.aborted && !isLast()) await systemClock.sleep(5, signal)
      waiting.delete(signal)
    }

    return homelab.run(line, {exitCode, runtime: {sleep}})
  }

  before(async () => {
    home = await homelab.startCluster()
    attic = await homelab.startCluster()
    parents = await homelab.startCluster()
    for (const cluster of [home, attic]) await homelab.run('backup run 100', {env: cluster.env})
  })

  beforeEach(() => {
    parents.intercept = undefined
    parents.requests.length = 0
    configure()
  })

  for (const topic of ['vm', 'lxc', 'node', 'storage', 'backup']) {
    it(`prints the other servers in ${topic} list if one hangs`, async () => {
      const listed = await runWithHang(`${topic} list -A --sort context --json`, 9)
      expect(listed.stderr).to.include('parents: no answer for 10 seconds')
      expect(contextsIn(listed.json())).to.deep.equal(['attic', 'home'])
    })
  }

  for (const [line, exitCode] of [
    ['backup audit', 10],
    ['doctor --check snapshots', 9],
  ] as const) {
    it(`reports the other servers in ${line} if one hangs`, async () => {
      const report = await runWithHang(`${line} -A --json`, exitCode)
      const [first, second, third] = report.json().results
      for (const result of [first, second]) {
        expect(result)
          .to.include({ok: exitCode === 9})
          .and.have.property('findings')
      }

      expect(third).to.nested.include({target: 'parents', ok: false, 'error.code': 'unreachable'})
    })
  }

  it('names the context in the hints of each section', async () => {
    const {stdout} = await homelab.run('backup audit -A', {exitCode: 10})
    expect(stdout.split(/^== \w+ ==$/m)[2]).to.include('homelab -c attic proxmox')
    expect(stdout).not.to.include('homelab proxmox')
  })

  for (const [what, changes] of Object.entries({
    'a new fingerprint': {fingerprint: `${'AA:'.repeat(31)}AA`},
    'a password': {token: undefined, user: 'root@pam'},
    "another server's secret": {token: {id: 'root@pam!other', secretEnv: 'HOMELAB_TOKEN_SECRET'}},
  })) {
    it(`sends nothing to a server that needs ${what}`, async () => {
      configure(changes)
      const report = await homelab.run('doctor --check snapshots -A --json', {
        env: {...home.env, HOMELAB_CONTEXT: 'home'},
        exitCode: 9,
      })
      expect(report.stderr).to.include('error: parents: ')
      expect(report.json().summary).to.deep.equal({ok: 2, failed: 1})
      expect(parents.requests).to.deep.equal([])
    })
  }

  it('selects among the guests of all servers', async () => {
    await homelab.run('api put /nodes/pve1/qemu/100/config -d tags=rare', {env: attic.env})
    expect((await homelab.run('backup audit -A -l tag=rare --jq .results[].target')).stdout).to.equal('attic\n')
    await homelab.run('vm list -A --node absent', {exitCode: 5})
  })

  describe('with a node that has been offline for ten minutes', () => {
    let degraded: TestCluster

    before(async () => {
      degraded = await homelab.startCluster()
      await homelab.run('vm create photos ubuntu-22.04 --vmid 700', {env: home.env})
      await homelab.run('vm create photos ubuntu-22.04 --node pve2', {env: degraded.env})
      await degraded.simulator.powerOff('pve2')
      await degraded.simulator.advance(600)
    })
    beforeEach(() => configure(contextOf(degraded)))

    for (const command of ['backup audit', 'backup list']) {
      it(`${command} does not skip a server whose nameless guest may be the requested one`, async () => {
        const {stderr} = await homelab.run(`${command} photos -A`, {exitCode: 9})
        expect(stderr).to.include('skipping attic').and.include('error: parents: ').and.include('have no names now')
      })
    }

    it('skips that server if it lacks the requested VMID', async () => {
      expect((await homelab.run('backup audit 700 -A')).stderr).to.include('skipping parents')
    })
  })

  it('names a single context in hints, unless it is the default', async () => {
    const env = {HOMELAB_CONTEXT: 'home'}
    expect((await homelab.run('-c attic vm show nope', {env, exitCode: 5})).stderr).to.include(
      'homelab -c attic proxmox vm list',
    )
    expect((await homelab.run('-c attic doctor', {env, exitCode: 10})).stdout).to.include('homelab -c attic proxmox')
    expect((await homelab.run('-c home vm show nope', {env, exitCode: 5})).stderr).to.include('homelab proxmox vm list')
  })

  it('names a context that HOMELAB_CONTEXT may have selected for only this command', async () => {
    await homelab.run('context use home')
    const {stderr} = await homelab.run('vm show nope', {env: {HOMELAB_CONTEXT: 'attic'}, exitCode: 5})
    expect(stderr).to.include('homelab -c attic proxmox vm list')
  })

  it("leaves a command in a guest's notes unchanged, beside a hint that names the context", async () => {
    const notes = 'homelab proxmox vm reboot db'
    const {stdout} = await homelab.run(`-c attic vm set db --cores 3 --description '${notes}'`)
    expect(stdout).to.include(notes).and.include('restart: homelab -c attic proxmox vm reboot db')
    expect((await homelab.json('-c attic vm show db')).config.description).to.include(notes)
  })

  it('suggests a grant with the usual login only if that belongs to the same server', async () => {
    const token = {id: 'automation@pve!separated', secret: 'aaaaaaaa-0000-4000-8000-000000000003'}
    const refusal = async () =>
      (await homelab.run('-c parents api get /cluster/status', {env: {HOMELAB_CONTEXT: 'home'}, exitCode: 4})).stderr
    configure({token})
    expect(await refusal()).to.include('homelab -c parents proxmox acl add')
    configure({...contextOf(home), token})
    expect(await refusal()).to.include('homelab proxmox acl add')
  })

  it('refuses --context and -o name', async () => {
    for (const flag of ['-c home', '-o name']) await homelab.run(`vm list -A ${flag}`, {exitCode: 2})
  })
})
