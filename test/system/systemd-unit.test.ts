import {execFileSync, spawnSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {systemdUnit} from '../../src/autopilot/setup/install/systemd-unit.js'
import {describeAsRoot} from '../helpers/programs/docker.js'

const SECCOMP = fileURLToPath(new URL('seccomp.py', import.meta.url))
const MOUNT = 'mount --no-mtab --rbind "$0" "$0" && mount --no-mtab -o remount,bind,nosymfollow "$0"'

const analyze = (...args: readonly string[]): string => execFileSync('systemd-analyze', args, {encoding: 'utf8'})

/** Resolves a group such as `@mount`, and the groups in it, to system calls. */
function systemCalls(name: string): string[] {
  if (!name.startsWith('@')) return [name]

  const members = analyze('syscall-filter', name).match(/(?<=^ +)[\w@-]+$/gm) ?? []
  return members.flatMap((member) => systemCalls(member))
}

describeAsRoot('The systemd units of the daemon', () => {
  let folder: string
  beforeEach(() => (folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-unit-'))))
  afterEach(() => fs.rmSync(folder, {recursive: true}))

  for (const [kind, account] of Object.entries({system: {user: 'root'}, user: {}})) {
    const unit = systemdUnit({command: ['/bin/true'], environment: {}, ...account})

    it(`the system call filter of a ${kind} unit allows a private mount`, () => {
      const allowed = /^SystemCallFilter=(.*)$/m
        .exec(unit)![1]!
        .split(' ')
        .flatMap((name) => systemCalls(name))
      const filtered = (...words: readonly string[]) =>
        spawnSync('python3', [SECCOMP, allowed.join(' '), ...words], {encoding: 'utf8'})

      expect(filtered('unshare', '--mount', 'sh', '-c', MOUNT, folder)).to.include({status: 0, stderr: ''})
    })

    it(`a ${kind} unit keeps the namespaces and the capability that a private mount needs`, () => {
      const file = path.join(folder, 'daemon.service')
      fs.writeFileSync(file, unit)

      const report = analyze('security', '--offline=true', '--json=short', file)

      const settings = JSON.parse(report) as {json_field: string; set: boolean}[]
      const unrestricted = settings.filter(({set}) => !set).map((setting) => setting.json_field)
      expect(unrestricted).to.include.members([
        'CapabilityBoundingSet_CAP_SYS_ADMIN',
        'RestrictNamespaces_mnt',
        'RestrictNamespaces_user',
      ])
    })
  }
})
