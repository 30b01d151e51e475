import {expect} from 'chai'
import {parseVariables} from '../../../src/domain/guest-config/variables.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {FakeClock} from '../../helpers/time/fake-clock.js'

const PASSWORD = 'correct-horse'
const CREATE =
  'create app --oci postgres:17 --vmid 300 --node pve1 --storage local-lvm --env POSTGRES_HOST_AUTH_METHOD=trust --env PASSWORD'
const AUDITOR = {HOMELAB_TOKEN_ID: 'auditor@pve!readonly', HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000002'}

describe('the variables of a container', () => {
  const clock = new FakeClock(Date.now())
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
  })

  afterEach(() => cluster.stop())

  /** Runs a command, and checks that its output has neither the password nor a value of the image. */
  async function lxc(line: string, expectedCode = 0, env = {}): Promise<string> {
    const words = ['proxmox', 'lxc', ...line.split(' '), '--debug']
    const {exitCode, stderr, stdout} = await cluster.run(words, {
      env: {PASSWORD, ...env},
      runtime: {now: () => clock.now(), sleep: (ms) => clock.sleep(ms)},
    })
    const output = stdout + stderr
    expect(exitCode, output).to.equal(expectedCode)
    expect(output).not.to.contain(PASSWORD).and.not.contain('/usr/sbin')
    return output
  }

  const config = (vmid = 300) => cluster.simulator.world.store.of('guests').get(vmid)!.config
  const variables = (vmid = 300) => Object.fromEntries(parseVariables(config(vmid)['env']))

  it("lxc create merges variables with the image's before the first start", async () => {
    await lxc(`${CREATE} --set env=PGDATA=/data --set entrypoint=/bin/app --start --json`)

    expect(variables()).to.include({PASSWORD, PGDATA: '/data', PG_MAJOR: '17'})
    expect(config()).to.include({entrypoint: '/bin/app'})
  })

  it('previews and refusals of variables change nothing', async () => {
    expect(await lxc(`${CREATE} --dry-run -o table`)).to.match(/Variables .*PASSWORD/)
    expect(await lxc(`${CREATE} --dry-run --json`)).to.contain('set env')
    expect(await lxc(`${CREATE} --print-native -o table`)).to.contain('PASSWORD=$VALUE')
    expect(await lxc('create app debian-12 --env PASSWORD --no-wait', 2)).to.contain('set env')
    await lxc(`${CREATE} --env a-b=${PASSWORD}`, 2)
    await lxc(`${CREATE} A=${PASSWORD}`, 2)
    await lxc(`${CREATE} A=1 B=${PASSWORD}`, 2)
    await lxc(`${CREATE} -e A=${PASSWORD}`, 2)
    await lxc(`set dns -e A=${PASSWORD}`, 2)

    expect(cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
  })

  it('a release without variables refuses them before the container is created', async () => {
    await cluster.stop()
    cluster = await startCluster({pveVersion: '8.4'})

    expect(await lxc('create app debian-12 --env PASSWORD', 2)).to.contain('env')

    expect(cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
  })

  it('--if-not-exists sets the variables only of an unfinished container', async () => {
    await cluster.simulator.faults.add({kind: 'task-fail', type: 'vzstart'})
    await lxc(`${CREATE} --start`, 7, {PASSWORD: 'first'})

    await lxc(`${CREATE} --if-not-exists`)
    expect(await lxc(`${CREATE} --if-not-exists`, 0, {PASSWORD: 'other'})).to.contain('requested value of PASSWORD')

    expect(variables()).to.include({PASSWORD, PG_MAJOR: '17'})
  })

  it("a clone keeps its template's other variables", async () => {
    await lxc(CREATE)
    await lxc('template app --yes')

    await lxc('create copy app --vmid 301 --env TZ=UTC')

    expect(variables(301)).to.deep.equal({...variables(), TZ: 'UTC'})
  })

  it('lxc set changes only the named variables, also while others are pending', async () => {
    await lxc(`${CREATE} --env LIST=a,b,c --start`)

    expect(await lxc('set app --env LIST=a,c,b -o table'))
      .to.contain('+ env: LIST=***')
      .and.contain('restart')
    await lxc(`config set app env=COPY=${PASSWORD} --json`)
    await lxc('set app --unset-env PGDATA,PATH')
    await lxc('set app --unset env --dry-run')
    expect(await lxc('set app --env PASSWORD -o table')).to.contain('no changes')
    await lxc('reboot app')

    expect(variables()).to.deep.equal({
      PASSWORD,
      COPY: PASSWORD,
      LIST: 'a,c,b',
      POSTGRES_HOST_AUTH_METHOD: 'trust',
      PG_MAJOR: '17',
    })
  })

  it('removing the last variable removes the option', async () => {
    await lxc('create app debian-12 --vmid 300 --env PASSWORD')
    expect(variables()).to.deep.equal({PASSWORD})

    await lxc('set app --unset-env PASSWORD')

    expect(config()).not.to.have.property('env')
  })

  it('a login that cannot read the variables does not take them for absent', async () => {
    await lxc(CREATE)
    expect(await lxc('set app --env TZ=UTC', 4, AUDITOR)).to.contain('VM.Config.Options')

    // A release with a working check would answer like this.
    const answer = {status: 200, reason: 'OK', body: JSON.stringify({data: {hostname: 'app', digest: 'a'}})}
    cluster.intercept = ({path}) => (path.endsWith('/lxc/300/config') ? {answer} : undefined)
    for (const change of ['--env TZ=UTC', '--unset-env PASSWORD', '--unset env']) {
      expect(await lxc(`set app ${change}`, 4, AUDITOR)).to.contain('may not read them')
    }
  })
})
