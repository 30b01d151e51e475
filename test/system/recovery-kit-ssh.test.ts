import {expect} from 'chai'
import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {recoveryKit} from '../../src/autopilot/cli/recovery-kit.js'
import {Programs} from '../../src/autopilot/programs/program.js'
import {DEFAULTS} from '../helpers/autopilot-settings.js'
import {StubAutopilot} from '../helpers/stub-autopilot.js'

describe('the recovery kit with real OpenSSH', () => {
  it('the kit includes the SSH settings and keys of a destination', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-kit-'))
    const known = 'Host friend\nHostName attic.example.org\nPort 2222\nUser ann\nProxyJump gate\n'
    fs.writeFileSync(path.join(folder, 'config'), known)
    const ssh = `#!/bin/sh\nPATH=${process.env.PATH} exec ssh -F ${folder}/config "$@"\n`
    fs.writeFileSync(path.join(folder, 'ssh'), ssh, {mode: 0o755})
    const programs = new Programs({PATH: `${folder}:${process.env.PATH}`})
    const kitFor = async (repository: string) => {
      const copies = [{name: 'attic', prune: true, backup: {...DEFAULTS.backup, repository}}]
      const autopilot = new StubAutopilot({settings: {...DEFAULTS, copies, services: []}, programs})
      const {files, steps} = (await recoveryKit(autopilot, undefined))._unsafeUnwrap()
      return [files.find(({name}) => name === 'ssh-config')?.text, steps[0]?.command]
    }
    const [text, command] = await kitFor('sftp:friend:/lab')
    expect(command).to.equal('install -d -m 700 ~/.ssh && cat ssh-config >>~/.ssh/config')
    fs.writeFileSync(path.join(folder, 'new'), text!)
    const resolved = execFileSync('ssh', ['-F', path.join(folder, 'new'), '-G', 'friend'], {encoding: 'utf8'})
    for (const line of ['hostname attic.example.org', 'port 2222', 'user ann', 'proxyjump gate'])
      expect(resolved).to.contain(`${line}\n`)
    const plain = ['-p 2222 bob@nas.example.org', 'bob@nas.example.org'].map((words) => `ssh-copy-id ${words}`)
    expect(await kitFor('sftp://bob@nas.example.org:2222//lab')).to.deep.equal([undefined, plain[0]])
    expect(await kitFor('sftp:bob@nas.example.org:/lab')).to.deep.equal([undefined, plain[1]])

    // Only a key that is meant for this host is printed.
    const copies = [{name: 'attic', prune: true, backup: {...DEFAULTS.backup, repository: 'sftp:friend:/lab'}}]
    const autopilot = new StubAutopilot({settings: {...DEFAULTS, copies, services: []}, programs})
    for (const key of ['id_ed25519', 'personal', 'for-attic']) {
      execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', path.join(folder, key)])
      const host = `[attic.example.org]:2222 ${fs.readFileSync(path.join(folder, `${key}.pub`), 'utf8')}`
      fs.writeFileSync(path.join(folder, 'hosts'), host)
      fs.writeFileSync(
        path.join(folder, 'config'),
        `${key === 'personal' ? `${known}Host *\n` : known}IdentityFile ${folder}/${key}\nUserKnownHostsFile ${folder}/hosts\n`,
      )
      const {files, missing} = (await recoveryKit(autopilot, undefined))._unsafeUnwrap()
      const textOf = (name: string) => files.find((one) => one.name === name)?.text
      expect(textOf('ssh-known-hosts')).to.equal(host)
      expect([textOf('attic.key'), missing.length]).to.deep.equal(
        key === 'for-attic' ? [fs.readFileSync(path.join(folder, key), 'utf8'), 0] : [undefined, 1],
      )
    }

    fs.rmSync(folder, {recursive: true})
  })
})
