import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {HOSTILE_HOST_NAMES, hostileGuests} from '../helpers/guests/hostile-guests.js'
import {runAnsible} from '../helpers/programs/ansible.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'

const PROGRAM = fileURLToPath(new URL('../../bin/run.js', import.meta.url))

describe('inventory and ssh-config with real programs', () => {
  let cluster: TestCluster
  let folder: string

  before(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-inventory-'))
    cluster = await startCluster({fixture: hostileGuests})
  })

  after(async () => {
    await cluster.stop()
    fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
  })

  function save(name: string, text: string): string {
    const file = path.join(folder, name)
    fs.writeFileSync(file, text, {mode: name.endsWith('.sh') ? 0o700 : 0o600})
    return file
  }

  async function readInventory(file: string) {
    const {stderr, stdout} = await runAnsible('ansible-inventory', ['--inventory', file, '--list'], cluster.env)
    expect(stderr).to.equal('')
    return JSON.parse(stdout)
  }

  it('ansible-inventory reads the same hosts and groups from the file and the script, without a warning', async () => {
    const file = save('hosts.yaml', (await cluster.run(['inventory'])).stdout)
    const script = save('proxmox.sh', `#!/bin/sh\nexec '${process.execPath}' '${PROGRAM}' inventory --quiet "$@"\n`)
    const [fromFile, fromScript] = await Promise.all([readInventory(file), readInventory(script)])
    expect(fromScript).to.deep.equal(fromFile)

    const {hostvars} = fromFile['_meta']
    expect(hostvars).to.have.all.keys(HOSTILE_HOST_NAMES)
    expect(hostvars.web_300).to.include({ansible_host: '192.0.2.100', ansible_user: 'debian'})
    expect(hostvars.no).to.deep.include({ansible_user: '0x10', proxmox_tags: ['1_000', 'on']})
    expect(JSON.stringify(hostvars)).not.to.contain('lookup')
    expect(fromFile.pool_my__lab.hosts).to.deep.equal(['web_300'])
    expect(fromFile.tag_a__b.hosts).to.deep.equal(['web_300'])
    expect(fromFile.tag_a_b.hosts).to.deep.equal(['web_301'])
    expect(fromFile.node_pve1.hosts).to.have.members(HOSTILE_HOST_NAMES)
  })

  it('ssh resolves each guest, and no guest takes over a real host', async () => {
    const file = save('ssh_config', (await cluster.run(['ssh-config'])).stdout)
    const settings = (host: string) =>
      execFileSync('ssh', ['-G', '-T', '-F', file, host], {encoding: 'utf8'}).split('\n')
    expect(settings('web_300.pve')).to.include.members(['hostname 192.0.2.100', 'user debian'])
    expect(settings('constructor.pve')).to.include('hostname 2001:db8::12')
    for (const name of HOSTILE_HOST_NAMES) {
      const lines = settings(`${name}.pve`)
      expect(lines).to.include(`hostkeyalias ${name}.pve`)
      expect(lines.filter((line) => line.startsWith('proxycommand'))).to.deep.equal([])
    }

    for (const host of ['github.com', 'localhost', 'pve1', '192.0.2.11']) {
      expect(settings(host)).to.include(`hostname ${host}`)
    }
  })
})
