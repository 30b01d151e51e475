import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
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

  it('prints the command that shows the log, but not the log', async () => {
    const printed = await lxc(0, `${CREATE} --verbose --json`, 'echo hunter2')
    expect(printed).not.to.contain('hunter2')
    expect(await lxc(0, /log: homelab proxmox lxc (.*)/.exec(printed)![1]!)).to.equal('hunter2\n')
  })

  it('prints that command for each failed container of a count', async () => {
    const {stdout} = await cluster.run(`proxmox lxc ${CREATE} --count 2`.split(' '), {stdin: '#!/bin/sh\nfalse'})
    expect(stdout.match(/lxc exec \d+ -- cat/g)).to.have.lengthOf(2)
  })

  it('warns of a missing program although the script has exited with 0', async () => {
    const printed = await lxc(0, CREATE, "echo hunter2\necho 'sh: 2: curl: not found'")
    expect(printed)
      .to.match(/warning: .*curl: not found/)
      .and.not.contain('hunter2')
  })

  it('saves the log in a private file before it removes the container', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-logs-'))
    try {
      const printed = await lxc(11, `${CREATE} --rm-on-failure`, 'echo hunter2\nfalse', {HOMELAB_STATE_DIR: folder})
      expect(printed).not.to.match(/hunter2|lxc exec/)
      const file = /saved in (\S+)/.exec(printed)![1]!
      expect(fs.readFileSync(file, 'utf8')).to.equal('hunter2\n')
      expect(fs.statSync(file).mode & 0o777).to.equal(0o600)
    } finally {
      fs.rmSync(folder, {recursive: true})
    }
  })

  it('lets lxc exec find a program that the script has put in /usr/local', async () => {
    await lxc(0, CREATE, "echo '#!/bin/sh\necho blocking' > /usr/local/bin/pihole")
    expect(await lxc(0, 'exec app -- pihole status')).to.equal('blocking\n')
  })

  it('keeps a failed container, also without a network', async () => {
    await lxc(10, `${CREATE} --no-net`, 'false || echo ran >> /runs\nfalse\ntrue')
    await lxc(6, 'create app debian-12 --if-not-exists')
    expect(await lxc(0, 'exec app -- cat /runs')).to.equal('ran\n')
  })
})
