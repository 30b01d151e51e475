import {expect} from 'chai'
import {changeSystem} from '../../../src/simulator/system/disk.js'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'

const CREATE = 'lxc create app --oci postgres:17 --vmid 300 --storage local-lvm --env POSTGRES_PASSWORD=secret'

describe('application containers', () => {
  const sleep = async (ms: number) => void (await homelab.cluster.simulator.advance(ms / 1000))
  const homelab: Fixture = useHomelab({defaults: () => ({env: {HOMELAB_OUTPUT: 'table'}, runtime: {sleep}})})

  const guests = () => homelab.cluster.simulator.world.store.of('guests')
  const app = () => guests().get(300)!

  function setLogFile(file: string): void {
    guests().update(300, {config: {...app().config, lxc: [['lxc.console.logfile', file]] as never}})
  }

  beforeEach(async () => {
    await homelab.run(CREATE)
  })

  for (const line of ['lxc start app', 'lxc start app --wait-for tcp:5432', `${CREATE} --start --if-not-exists`]) {
    it(`${line} fails if the program exits after the task`, async () => {
      changeSystem(homelab.cluster.simulator.world, 300, {bootFault: 'emergency-mode'})

      const {stderr} = await homelab.run(line, {exitCode: 7})

      expect(stderr).to.contain("image's program exited").and.contain('lxc start 300 --trial')
    })
  }

  it('a trial stops a healthy program, and removes the option of a killed trial', async () => {
    setLogFile('/var/log/homelab-trial-300.log')

    expect((await homelab.run('lxc start app --trial')).stdout).to.contain('kept running')

    expect(app().run).to.equal(undefined)
    expect(app().config).not.to.have.property('lxc')
  })

  it('a trial cleans up after Ctrl-C', async () => {
    const {config} = app()
    const trial = homelab.start('lxc start app --trial')
    homelab.cluster.intercept = ({path}) => {
      if (path.endsWith('/status/start')) trial.signal('SIGINT')
      return undefined
    }

    expect(await trial).to.include({exitCode: 130})
    expect(app().run).to.equal(undefined)
    expect(app().config).to.deep.equal(config)
  })

  it("a trial refuses a running container, and the user's own log", async () => {
    setLogFile('/root/app.log')

    expect((await homelab.run('lxc start dns --trial', {exitCode: 6})).stderr).to.contain('it is running')
    expect((await homelab.run('lxc start app --trial', {exitCode: 8})).stderr).to.contain('tail -- /root/app.log')
  })

  it("lxc exec finds a program on the image's PATH", async () => {
    changeSystem(homelab.cluster.simulator.world, 300, {
      files: {'/usr/lib/postgresql/17/bin/psql': '#!/bin/sh\necho found'},
    })
    await homelab.run('lxc start app')

    expect(await homelab.run('lxc exec app -- psql')).to.include({stdout: 'found\n'})
  })

  it('a reconnected application container is told to reboot, and gets no SSH suggestion', async () => {
    await homelab.run('lxc nic set app net0 --link-down')
    await homelab.run('lxc start app')

    const {stderr, stdout} = await homelab.run('lxc nic set app net0 --link-up')
    expect(stdout + stderr).to.contain('lxc reboot app')
    expect((await homelab.run('lxc show app')).stdout).not.to.contain('Addresses')

    await homelab.run('lxc reboot app')
    expect((await homelab.run('lxc show app')).stdout)
      .to.contain('Addresses')
      .and.not.contain('lxc ssh')
  })

  it("the audit does not warn about an image's stop signal", async () => {
    await homelab.run('job create app --storage nas --schedule 02:00 --keep-daily 7')
    await homelab.run('backup run app --storage nas')

    expect((await homelab.run('backup audit app')).stdout)
      .to.contain('app')
      .and.not.contain('restore-needs-root')
  })

  it('lxc logs suggests a trial', async () => {
    expect((await homelab.run('lxc logs app', {exitCode: 2})).stderr).to.match(/lxc start \w+ --trial/)
  })
})
