import {expect} from 'chai'
import {DeployedLab} from '../../helpers/autopilot/deployed-lab.js'
import {stepsOn} from '../../helpers/guests/guest-steps.js'

describe('the plan of a deployment', () => {
  let lab: DeployedLab

  beforeEach(async () => {
    lab = await DeployedLab.start({})
    lab.laptop.write('homelab-autopilot.yaml', JSON.stringify({services: [{name: 'dns', type: 'lxc', backup: false}]}))
  })
  afterEach(() => lab.stop())

  describe('time zones', () => {
    const zoneOf = (vmid: number) => lab.cluster.simulator.world.store.of('guests').get(vmid)?.config['timezone']

    it("a new container takes this machine's time zone, and keeps it", async () => {
      lab.timeZone = 'Asia/Calcutta'
      const created = await lab.deploy()
      expect(created.stderr).to.include('time zone Asia/Kolkata')
      expect((await lab.deploy('--dry-run')).stderr).not.to.include('timezone:')

      lab.timeZone = 'America/Los_Angeles'
      expect((await lab.deploy()).stderr).to.match(/^\s*timezone: America\/Los_Angeles$/m)
      expect(zoneOf(created.json().vmid)).to.equal('Asia/Kolkata')
    })

    it('init writes the time zone, so deploy need not choose one', async () => {
      lab.timeZone = 'America/Los_Angeles'
      await lab.onLaptop('init', '--yes', '--replace', '--skip-test')
      expect(lab.laptop.read('homelab-autopilot.yaml')).to.include('\ntimezone: America/Los_Angeles\n')
      expect((await lab.deploy('--dry-run')).json().steps.join()).not.to.include('time zone')
    })
  })

  it('deploy --yes does not read like a dry run, for a new or a stopped container', async () => {
    const created = await lab.deploy()
    expect(created.exitCode, created.stdout).to.equal(0)
    expect(created.stderr).not.to.include('would')

    await stepsOn(() => lab.cluster).done('lxc', 'stop', 'autopilot', '--yes')
    const started = await lab.deploy()
    expect(started.exitCode, started.stdout).to.equal(0)
    expect(started.stderr).not.to.include('would')
    expect(started.stderr).to.match(/^start autopilot \(container \d+\) on pve\d$/m)
  })
})
