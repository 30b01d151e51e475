import {expect} from 'chai'
import {ok} from 'neverthrow'
import {systemCheck, unitCheck} from '../../../../src/autopilot/monitoring/checks/systemd.js'
import {insideCheck} from '../../../../src/autopilot/platforms/check-kinds.js'
import {ProgramInstaller} from '../../../../src/autopilot/updates/installer.js'
import {fail} from '../../../../src/domain/failure.js'
import {namedScript} from '../../../../src/domain/shell/script-name.js'
import {guestMachine, nodeMachine} from '../../../../src/simulator/system/machines.js'
import {openApiWorld, type ApiWorld} from '../../../helpers/proxmox/api-world.js'
import {expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

describe('named scripts in the simulator', () => {
  let api: ApiWorld

  beforeEach(() => {
    api = openApiWorld('demo')
  })

  afterEach(() => api.close())

  /** Runs a script in a container, whose shell throws for any script that it does not understand. */
  function run(script: string, args: readonly string[] = []) {
    const container = guestMachine(api.world, api.world.store.of('guests').get(200)!)
    return container.run(['sh', '-c', script, ...args], () => '')
  }

  function installer(strategy: 'apt' | 'dnf'): ProgramInstaller {
    const execute = async (script: string, args?: readonly string[]) => {
      const {exitCode, stderr, stdout} = run(script, args)
      return exitCode === 0 ? ok(stdout) : fail('task-failed', stderr)
    }

    return new ProgramInstaller(execute, {strategy}, 'dns', new FakeClock(0), undefined)
  }

  it('a simulated guest passes the checks of a restore test', () => {
    const checks = [
      systemCheck(),
      insideCheck({...unitCheck('nginx'), type: 'command', timeoutMs: 1})!,
      insideCheck({type: 'tcp', host: 'db.lan', port: 80, timeoutMs: 1})!,
      insideCheck({type: 'http', url: 'http://db.lan', timeoutMs: 1})!,
    ]
    for (const {name, script} of checks) expect(run(script), name).to.deep.equal({exitCode: 0, stdout: '', stderr: ''})
  })

  it('a simulated guest answers every script of an apt update', async () => {
    const apt = installer('apt')
    const available = expectOk(await apt.available())
    expect(available.map(({name}) => name)).to.have.members(['libc6', 'openssl'])
    expect(expectOk(await apt.apply('r1', false))).to.deep.include({updates: available, needsRestart: false})
    expect(expectOk(await apt.available())).to.deep.equal([])
  })

  it('a simulated guest refuses other package managers', async () => {
    const refusal = await installer('dnf').available().catch(String)
    expect(refusal).to.contain('it only simulates apt in guests')
  })

  it('a script with an unknown name fails, and the error has the name', () => {
    expect(run('# homelab: defragment\ntrue')).to.deep.equal({
      exitCode: 127,
      stdout: '',
      stderr: 'the simulator does not know the script defragment\n',
    })
  })

  it('a simulated node refuses the scripts for guests', () => {
    const words = ['sh', '-c', namedScript('needs-reboot', 'true')]
    expect(() => nodeMachine(api.world, 'pve1').run(words, () => '')).to.throw('run the script needs-reboot on pve1')
  })
})
