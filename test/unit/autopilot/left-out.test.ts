import {expect} from 'chai'
import {ok} from 'neverthrow'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import type {Plugin} from '../../../src/autopilot/programs/plugin.js'
import {Programs} from '../../../src/autopilot/programs/program.js'
import {withInnerParts} from '../../../src/autopilot/services/inner-parts.js'
import {filesOf, SERVICES} from '../../../src/autopilot/services/list.js'
import type {ServiceBackup} from '../../../src/autopilot/settings/run.js'
import type {ServiceSettings} from '../../../src/autopilot/settings/settings.js'

describe('a part that cannot be backed up', () => {
  let folder: string
  const at = (name: string): string => path.join(folder, name)
  const program = (name: string, script: string): string => {
    fs.writeFileSync(at(name), `#!/bin/sh\n${script}\n`, {mode: 0o755})
    return at(name)
  }
  const service = (more: Partial<ServiceSettings>): ServiceSettings => ({
    ...{name: 'one', type: 'generic', backup: true, paths: [], exclude: []},
    ...more,
  })
  beforeEach(() => (folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-left-out-'))))
  afterEach(() => fs.rmSync(folder, {recursive: true, maxRetries: 10}))

  it('is a disk of a virtual machine of libvirt whose file is missing, or that is no file', async () => {
    program('virsh', `case "$*" in *domstate*) echo running ;; *domblklist*) cat ${at('disks')} ;; esac`)
    program('qemu-img', 'for file; do :; done; [ -e "$file" ] && echo "image: $file"')
    const programs = new Programs({...process.env, PATH: `${folder}:${process.env.PATH}`})
    const machine = service({type: 'libvirt', domain: 'nas'})
    const paths = async (...disks: readonly string[]) => {
      fs.writeFileSync(at('disks'), disks.map((disk, index) => `${disk.replace(' ', ` disk vd${index} `)}\n`).join(''))
      return filesOf(machine).paths(machine, programs)
    }
    fs.writeFileSync(at('a.qcow2'), '')
    expect((await paths(`file ${at('a.qcow2')}`))._unsafeUnwrap()).to.include(at('a.qcow2'))
    expect((await paths(`file ${at('a.qcow2')}`, `file ${at('b.qcow2')}`)).isErr()).to.equal(true)
    expect((await paths(`file ${at('a.qcow2')}`, 'block /dev/sdb'))._unsafeUnwrapErr().message).to.contain('vd1')
  })

  it('is a volume that a Compose project does not use any more, although it has data', async () => {
    for (const name of ['project', 'old', 'new', 'pruned']) fs.mkdirSync(at(name))
    fs.writeFileSync(at('old/table'), 'rows')
    const parts = ['project', 'old', 'pruned'].map((name) => ({name: at(name), files: 1, sizeBytes: 4}))
    const earlier = [{parts} as unknown as ServiceBackup]
    const programs = new Programs(process.env)
    const leftOut = async (more: Partial<ServiceSettings>) => {
      const found = await withInnerParts(service(more), [at('project'), at('new')], programs, {earlier})
      return found._unsafeUnwrap().leftOut?.map(({name}) => name)
    }
    expect(await leftOut({type: 'docker', compose: at('project')})).to.deep.equal([at('old')])
    expect(await leftOut({paths: [at('project'), at('new')]})).to.deep.equal([])
  })

  it('is everything if a plugin succeeds without writing a file', async () => {
    const file = program('plugin', `mkdir ${at('files/empty')}; echo '{}'`)
    const plugin = {name: 'notes', timeoutMs: 10_000, options: {}, find: () => ok(file)} as unknown as Plugin
    const notes = service({type: 'plugin', plugin})
    fs.mkdirSync(at('files'))
    const written = await filesOf(notes).write!(notes, at('files'), new Programs(process.env))
    expect(written._unsafeUnwrapErr().message).to.equal('plugin notes wrote no files for the backup of one')
  })
})

/** For each service type, the title of a test that omits a component from the backup and expects a problem. */
const OMISSION_TESTS: Readonly<Record<string, string>> = {
  vm: 'name the disks that Proxmox VE leaves out, and how to change that',
  lxc: 'name the mount points of a container that are left out',
  host: 'fail if a source is missing, and store nothing',
  systemd: 'fail if a source is missing, and store nothing',
  generic: 'fail if a source is missing, and store nothing',
  docker: 'consists of its folder, volumes and mounts, wherever links lead',
  libvirt: 'is a disk of a virtual machine of libvirt whose file is missing, or that is no file',
  plugin: 'is everything if a plugin succeeds without writing a file',
}

it('every service type has a test that omits a component from its backup', () => {
  const tests = fs
    .readdirSync('test', {recursive: true, encoding: 'utf8'})
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => fs.readFileSync(path.join('test', name), 'utf8'))
    .join('\n')
  expect(OMISSION_TESTS).to.have.all.keys(SERVICES.map(({type}) => type))
  expect(Object.values(OMISSION_TESTS).filter((title) => !tests.includes(`it('${title}'`))).to.deep.equal([])
})

it('the documentation says what the backup of every service type includes', () => {
  const page = fs.readFileSync('docs/concepts/what-ok-means.md', 'utf8')
  const [, table = ''] = page.split('\n| Service type')
  const firstCells = table.match(/^\| `[^|]+/gm) ?? []
  expect(firstCells.join(' ').match(/[\w-]+/g)).to.have.members(SERVICES.map(({type}) => type))
})
