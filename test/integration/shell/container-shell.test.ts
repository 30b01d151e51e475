import {expect} from 'chai'
import type {Guest} from '../../../src/domain/guest.js'
import {INIT_STATE_SCRIPT, parseInitState} from '../../../src/domain/restore-test/init-state.js'
import {ContainerShellService} from '../../../src/services/shell/container-shell.js'
import {useHomelab} from '../../helpers/fixture.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {expectErr, expectOk} from '../../helpers/result.js'
import {describeRealShell} from '../../helpers/terminal/real-shell.js'

describeRealShell('bash --norc')
describeRealShell('dash')

describe('a container console in the simulator', () => {
  const guest: Guest = {vmid: 200, name: 'dns', type: 'lxc', node: 'pve1', status: 'running', template: false, tags: []}
  const homelab = useHomelab({cluster: 'manual'})

  const run = (script: string) =>
    pveFor(homelab.cluster)
      .service(ContainerShellService)
      .run(guest, script, {timeoutMs: 20_000, signal: new AbortController().signal})
  const initState = async () => parseInitState(expectOk(await run(INIT_STATE_SCRIPT)).output).state

  async function useShell(): Promise<void> {
    await homelab.run('lxc config set dns cmode=shell')
    expect(expectErr(await run('true')).kind, 'while pending').to.equal('not-supported')
    await homelab.run('lxc reboot dns --yes')
  }

  it('runs scripts with a token on 9.2', async () => {
    await homelab.startCluster({pveVersion: '9.3'})
    await useShell()
    expect(expectOk(await run("hostname\necho 'ü !'\nexit 4"))).to.deep.equal({
      exitCode: 4,
      output: 'dns\nü !\n',
    })
    expect(expectOk(await run('nginx -t')).exitCode).to.equal(127)
    expect(await initState()).to.equal('booted')
  })

  it('is not supported with a token on 8.4', async () => {
    await homelab.startCluster({pveVersion: '8.4'})
    await useShell()
    expect(expectErr(await run('true')).kind).to.equal('not-supported')
  })

  it('works while init hangs', async () => {
    await homelab.startCluster({pveVersion: '9.3'})
    await homelab.cluster.simulator.faults.add({kind: 'boot-hang', vmid: 200})
    await useShell()
    expect(await initState()).to.equal('starting')
  })
})
