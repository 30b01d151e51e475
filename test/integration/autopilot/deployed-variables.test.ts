import {expect} from 'chai'
import {DeployedLab} from '../../helpers/autopilot/deployed-lab.js'
import type {RunOutcome} from '../../helpers/cli/run-command.js'

const OPTIONS = 'VM.Config.Options'

async function outputOf(running: PromiseLike<RunOutcome>, exitCode = 0): Promise<string> {
  const outcome = await running
  const output = outcome.stdout + outcome.stderr
  expect(outcome.exitCode, output).to.equal(exitCode)
  return output
}

describe('a deployed autopilot beside containers with variables', () => {
  let lab: DeployedLab
  const guests = () => lab.cluster.simulator.world.store.of('guests')
  const addVariables = (vmid: number) => guests().update(vmid, {config: {...guests().get(vmid)!.config, env: 'A=1'}})
  const configure = (settings: object) =>
    lab.laptop.write('homelab-autopilot.yaml', JSON.stringify({backup: {storage: 'nas'}, ...settings}))

  beforeEach(async () => {
    lab = await DeployedLab.start({pveVersion: '9.2'})
  })
  afterEach(() => lab.stop())

  it('with "guests: all", deploy grants VM.Config.Options only on the containers with variables that it backs up', async () => {
    addVariables(200)
    addVariables(201)
    configure({guests: 'all', except: [201]})

    expect((await lab.deploy()).stdout).to.contain('change its entry point')

    const granted = ['/vms', '/vms/100', '/vms/200', '/vms/201'].filter((at) => lab.privilegesOn(at).includes(OPTIONS))
    expect(granted).to.deep.equal(['/vms/200'])
  })

  it('a container that gets variables is reported, and is backed up and tested after the next deploy', async () => {
    addVariables(201)
    configure({deploy: {restore_in_place: true}, services: [{name: 'dns', type: 'lxc'}]})
    expect(await outputOf(lab.deploy())).not.to.contain('change its entry point')
    addVariables(200)
    const before = await lab.inContainer('status')
    expect(before.stdout).to.contain('access-missing').and.contain('reading a container with variables of dns')

    await outputOf(lab.deploy())
    const count = [...guests().values()].length
    await outputOf(lab.inContainer('backup', 'run'))
    await outputOf(lab.inContainer('backup', 'test', 'dns'))
    await outputOf(lab.inContainer('backup', 'restore', 'dns', '--in-place', '--yes'))

    expect([...guests().values()]).to.have.length(count)
    const after = await lab.inContainer('status')
    expect(after.stdout + after.stderr)
      .to.contain(`unreadable without ${OPTIONS}: 201`)
      .and.not.contain('access-missing')
  })
})
