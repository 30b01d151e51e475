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
