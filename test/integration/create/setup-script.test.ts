import {expect} from 'chai'
import {splitCommand} from '../../../src/domain/text/split-command.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('lxc create --user-data', () => {
  let cluster: TestCluster
  const CREATE = 'create app debian-12 --storage local-lvm --user-data -'
  async function lxc(exitCode: number, line: string, script = '', env = {}) {
    const outcome = await cluster.run(['proxmox', 'lxc', ...line.split(' ')], {stdin: `#!/bin/sh -e\n${script}`, env})
    expect(outcome.exitCode, outcome.stderr).to.equal(exitCode)
    return outcome.stdout + outcome.stderr
  }

  beforeEach(async () => {
    cluster = await startCluster({pveVersion: '9.3'})
  })
  afterEach(() => cluster.stop())

  it('sets up each container with the role from auth role', async () => {
    const id = 'automation@pve!ci'
    const token = await cluster.run(['proxmox', 'api', 'post', '/access/users/automation@pve/token/ci'])
    const role = await cluster.run(['auth', 'role', 'lxc create --user-data', '--token', id, '--json'])
    for (const line of role.json<{commands: string[]}>().commands) await cluster.run(splitCommand(line)!.slice(1))
    const env = {HOMELAB_TOKEN_ID: id, HOMELAB_TOKEN_SECRET: token.json<{value: string}>().value}
    await lxc(0, `${CREATE} --count 2`, 'hostname >> /runs', env)
    for (const name of ['app-1', 'app-2']) expect(await lxc(0, `exec ${name} -- cat /runs`)).to.equal(`${name}\n`)
  })

  it('previews the step without the script', async () => {
    expect(await lxc(0, `${CREATE} --dry-run --json`, 'echo hunter2'))
      .to.contain('run the script')
      .and.not.contain('hunter2')
  })

  it('keeps a failed container, also without a network', async () => {
    await lxc(10, `${CREATE} --no-net`, 'false || echo ran >> /runs\nfalse\ntrue')
    await lxc(6, 'create app debian-12 --if-not-exists')
    expect(await lxc(0, 'exec app -- cat /runs')).to.equal('ran\n')
  })
})
