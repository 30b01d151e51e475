import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {withOwnersKey} from '../../src/autopilot/restore/kit/deployed.js'
import {kitYaml} from '../../src/autopilot/restore/kit/file.js'
import {missingLogins, otherSection, rememberKit, sectionDigest} from '../../src/autopilot/restore/kit/printed.js'
import {sshInKit} from '../../src/autopilot/restore/kit/ssh.js'
import {DEFAULTS} from '../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../helpers/autopilot/stub-autopilot.js'
import {expectOk} from '../helpers/result.js'

describe('the recovery kit with real OpenSSH', () => {
  it('the kit includes the SSH settings and keys of a destination', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-kit-'))
    const known = 'Host friend\nHostName attic.example.org\nPort 2222\nUser ann\nProxyJump gate\n'
    fs.writeFileSync(path.join(folder, 'config'), known)
    const ssh = `#!/bin/sh\nPATH=${process.env.PATH} exec ssh -F ${folder}/config "$@"\n`
    fs.writeFileSync(path.join(folder, 'ssh'), ssh, {mode: 0o755})
    const programs = new Programs({PATH: `${folder}:${process.env.PATH}`})
    const kitFor = async (repository: string) =>
      (await sshInKit({name: 'attic', prune: true, backup: {...DEFAULTS.backup, repository}}, programs))!
    const text = (await kitFor('sftp:friend:/lab')).ssh.config
    fs.writeFileSync(path.join(folder, 'new'), text!)
    const resolved = execFileSync('ssh', ['-F', path.join(folder, 'new'), '-G', 'friend'], {encoding: 'utf8'})
    for (const line of ['hostname attic.example.org', 'port 2222', 'user ann', 'proxyjump gate']) {
      expect(resolved).to.contain(`${line}\n`)
    }

    for (const [repository, words] of [
      ['sftp://bob@nas.example.org:2222//lab', '-p 2222 bob@nas.example.org'],
      ['sftp:bob@nas.example.org:/lab', 'bob@nas.example.org'],
    ] as const) {
      const {missing, ssh: access} = await kitFor(repository)
      expect(access.config).to.equal(undefined)
      expect(missing[0]).to.contain(`ssh-copy-id ${words}`)
    }

    // Only a key that is meant for this host is printed.
    for (const key of ['id_ed25519', 'personal', 'for-attic']) {
      execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', path.join(folder, key)])
      const host = `[attic.example.org]:2222 ${fs.readFileSync(path.join(folder, `${key}.pub`), 'utf8')}`
      fs.writeFileSync(path.join(folder, 'hosts'), host)
      fs.writeFileSync(
        path.join(folder, 'config'),
        `${key === 'personal' ? `${known}Host *\n` : known}IdentityFile ${folder}/${key}\nUserKnownHostsFile ${folder}/hosts\n`,
      )
      const {missing, ssh: access} = await kitFor('sftp:friend:/lab')
      expect(access.known_hosts).to.equal(host)
      expect([access.key, missing.length]).to.deep.equal(
        key === 'for-attic' ? [fs.readFileSync(path.join(folder, key), 'utf8'), 0] : [undefined, 1],
      )
    }

    // The container of a deployed autopilot cannot choose the server whose key is added.
    const backup = {...DEFAULTS.backup, repository: 'sftp:friend:/lab'}
    const settings = {...DEFAULTS, copies: [{name: 'attic', prune: true, backup}]}
    for (const repository of ['sftp:friend:/lab', 'sftp:eve:/lab']) {
      const files = [{name: 'kit.yaml', text: kitYaml({destination: 'attic', repository})}]
      const {missing} = (await sshInKit(settings.copies[0]!, new Programs({PATH: process.env.PATH!})))!
      const deployed = {computer: '', at: '', places: [], files, steps: [], manual: [], keys: {}, risks: [], missing}
      const kit = expectOk(await withOwnersKey(deployed, settings, programs))
      const isOwn = repository === backup.repository
      expect([kit.files[0]!.text.includes('PRIVATE KEY'), kit.missing.length]).to.deep.equal([isOwn, isOwn ? 0 : 1])
    }

    for (const repository of ['sftp:friend:/lab', 'sftp:eve:/lab']) {
      const text = kitYaml({destination: 'usb', folder: '/usb', others: [{destination: 'attic', repository}]})
      const files = [{name: 'kit.yaml', text}]
      const deployed = {
        computer: '',
        at: '',
        places: [],
        files,
        steps: [],
        manual: [],
        keys: {},
        risks: [],
        missing: [],
      }
      const kit = expectOk(await withOwnersKey(deployed, settings, programs))
      expect(kit.files[0]!.text.includes('PRIVATE KEY')).to.equal(repository === backup.repository)
    }

    // The drill warns until the login is printed, and if it has no key.
    const autopilot = new StubAutopilot({settings, programs, database: await memoryDatabase()})
    const warnings = async () => (await missingLogins(autopilot)).map(({message}) => String(message)).join('\n')
    expect(await warnings()).to.contain('no printed recovery kit has the current SSH login of attic')
    const digest = sectionDigest((await kitFor(backup.repository)).ssh)
    rememberKit(autopilot, {destination: 'usb', digests: {[otherSection('ssh', 'attic')]: digest}})
    expect(await warnings()).to.equal('')
    fs.writeFileSync(path.join(folder, 'config'), known)
    expect(await warnings()).to.contain('the recovery kit lacks an SSH key for attic')

    fs.rmSync(folder, {recursive: true})
  })

  for (const [where, files, name, more] of [
    ['a second known_hosts file', ['empty', 'hosts'], '[attic]:2222', ''],
    ['a file with a space in its path', ['my hosts'], '[attic]:2222', ''],
    ['an entry without the port', ['hosts'], 'attic', ''],
    ['the entry of a HostKeyAlias', ['hosts'], 'friend', 'HostKeyAlias friend'],
  ] as const) {
    it(`the kit has a host key from ${where}, under the name that a new machine looks up`, async () => {
      const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-kit-'))
      const at = (file: string) => path.join(folder, file)
      execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', at('key')])
      const key = fs.readFileSync(at('key.pub'), 'utf8')
      for (const file of files) fs.writeFileSync(at(file), file === 'empty' ? '' : `${name} ${key}`)

      const quoted = files.map((file) => `"${at(file)}"`)
      fs.writeFileSync(at('config'), `UserKnownHostsFile ${quoted.join(' ')}\n${more}\n`)
      fs.writeFileSync(at('ssh'), `#!/bin/sh\nPATH=${process.env.PATH} exec ssh -F ${at('config')} "$@"\n`, {
        mode: 0o755,
      })
      const backup = {...DEFAULTS.backup, repository: 'sftp://ann@attic:2222//lab'}
      const programs = new Programs({PATH: `${folder}:${process.env.PATH}`})
      const kit = await sshInKit({name: 'attic', prune: true, backup}, programs)
      fs.rmSync(folder, {recursive: true})
      expect(kit?.ssh.known_hosts).to.equal(`[attic]:2222 ${key}`)
    })
  }
})
