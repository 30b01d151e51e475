import {expect} from 'chai'
import {changeSystem} from '../../../src/simulator/system/disk.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const CREATE = 'lxc create app --oci postgres:17 --vmid 300 --storage local-lvm --env POSTGRES_PASSWORD=secret'

describe('application containers', () => {
  let cluster: TestCluster

  const guests = () => cluster.simulator.world.store.of('guests')
  const app = () => guests().get(300)!

  function run(line: string) {
    const words = line.replace(/ -- |$/, ' -o table$&').split(' ')
    const sleep = async (ms: number) => void (await cluster.simulator.advance(ms / 1000))
    return cluster.run(['proxmox', ...words], {runtime: {sleep}})
  }

  function setLogFile(file: string): void {
    guests().update(300, {config: {...app().config, lxc: [['lxc.console.logfile', file]] as never}})
  }

  beforeEach(async () => {
    cluster = await startCluster()
    expect(await run(CREATE)).to.include({exitCode: 0})
  })

  afterEach(() => cluster.stop())

  for (const line of ['lxc start app', 'lxc start app --wait-for tcp:5432', `${CREATE} --start --if-not-exists`]) {
    it(`${line} fails if the program exits after the task`, async () => {
      changeSystem(cluster.simulator.world, 300, {bootFault: 'emergency-mode'})

      const {exitCode, stderr} = await run(line)

      expect(stderr).to.contain("image's program exited").and.contain('lxc start 300 --trial')
      expect(exitCode).to.equal(7)
    })
  }

  it('a trial stops a healthy program, and removes the option of a killed trial', async () => {
    setLogFile('/var/log/homelab-trial-300.log')

    expect((await run('lxc start app --trial')).stdout).to.contain('kept running')

    expect(app().run).to.equal(undefined)
    expect(app().config).not.to.have.property('lxc')
  })

  it('a trial cleans up after Ctrl-C', async () => {
    const {config} = app()
    const trial = run('lxc start app --trial')
    cluster.intercept = ({path}) => {
      if (path.endsWith('/status/start')) trial.signal('SIGINT')
      return undefined
    }

    expect(await trial).to.include({exitCode: 130})
    expect(app().run).to.equal(undefined)
    expect(app().config).to.deep.equal(config)
  })

  it("a trial refuses a running container, and the user's own log", async () => {
    setLogFile('/root/app.log')

    expect((await run('lxc start dns --trial')).stderr).to.contain('it is running')
    expect((await run('lxc start app --trial')).stderr).to.contain('tail -- /root/app.log')
  })

  it("lxc exec finds a program on the image's PATH", async () => {
    changeSystem(cluster.simulator.world, 300, {files: {'/usr/lib/postgresql/17/bin/psql': '#!/bin/sh\necho found'}})
    await run('lxc start app')

    expect(await run('lxc exec app -- psql')).to.include({stdout: 'found\n'})
  })

  it('a reconnected application container is told to reboot, and gets no SSH suggestion', async () => {
    await run('lxc nic set app net0 --link-down')
    await run('lxc start app')

    const {stderr, stdout} = await run('lxc nic set app net0 --link-up')
    expect(stdout + stderr).to.contain('lxc reboot app')
    expect((await run('lxc show app')).stdout).not.to.contain('Addresses')

    await run('lxc reboot app')
    expect((await run('lxc show app')).stdout)
      .to.contain('Addresses')
      .and.not.contain('lxc ssh')
  })

  it("the audit does not warn about an image's stop signal", async () => {
    await run('job create app --storage nas --schedule 02:00 --keep-daily 7')
    await run('backup run app --storage nas')

    expect((await run('backup audit app')).stdout)
      .to.contain('app')
      .and.not.contain('restore-needs-root')
  })

  it('lxc logs suggests a trial', async () => {
    expect((await run('lxc logs app')).stderr).to.match(/lxc start \w+ --trial/)
  })
})
