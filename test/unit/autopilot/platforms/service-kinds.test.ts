import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {ok, okAsync} from 'neverthrow'
import type {Plugin} from '../../../../src/autopilot/core/programs/plugin.js'
import {Programs} from '../../../../src/autopilot/core/programs/program.js'
import type {Component} from '../../../../src/autopilot/core/settings/component.js'
import type {ServiceSettings} from '../../../../src/autopilot/core/settings/settings.js'
import {fileCapturer} from '../../../../src/autopilot/platforms/files/capture.js'
import {takeInventory} from '../../../../src/autopilot/platforms/libvirt/capture.js'
import {domainOf} from '../../../../src/autopilot/platforms/libvirt/virsh.js'
import {kindOf, SERVICES} from '../../../../src/autopilot/platforms/service-kinds.js'
import {captureFiles, fileService, RUN} from '../../../helpers/autopilot/file-capture.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('a component that cannot be backed up', () => {
  let folder: string
  const at = (name: string): string => path.join(folder, name)
  const program = (name: string, script: string): string => {
    fs.writeFileSync(at(name), `#!/bin/sh\n${script}\n`, {mode: 0o755})
    return at(name)
  }

  const service = (more: Partial<ServiceSettings>): ServiceSettings => fileService([], {name: 'app', ...more})
  beforeEach(() => (folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-left-out-'))))
  afterEach(() => fs.rmSync(folder, {recursive: true, maxRetries: 10}))

  it('a libvirt disk that is missing or is not a file is reported as left out', async () => {
    program('virsh', `case "$*" in *domstate*) echo shut off ;; *dumpxml*) cat ${at('domain.xml')} ;; esac`)
    program(
      'qemu-img',
      String.raw`for file; do :; done; [ -e "$file" ] && echo "{\"filename\": \"$file\", \"format\": \"raw\"}"`,
    )
    const programs = new Programs({...process.env, PATH: `${folder}:${process.env.PATH}`})
    const inventory = async (...disks: readonly string[]) => {
      fs.writeFileSync(at('domain.xml'), `<domain><devices>${disks.join('')}</devices></domain>`)
      const machine = service({type: 'libvirt', domain: 'nas'})
      return takeInventory(machine, domainOf(machine, programs))
    }

    const file = (name: string): string => `<disk type="file"><source file="${at(name)}"/></disk>`
    const block = '<disk type="block"><source dev="/dev/sdb"/><target dev="vdb"/></disk>'
    fs.writeFileSync(at('a.img'), '')
    fs.symlinkSync('a.img', at('link.img'))
    expect(expectOk(await inventory(file('link.img'))).paths).to.include.members([at('link.img'), at('a.img')])
    expect((await inventory(file('a.img'), file('b.img'))).isErr()).to.equal(true)
    expect(expectOk(await inventory(file('a.img'), block)).leftOut.map(({name}) => name)).to.deep.equal(['disk vdb'])
    expect(expectOk(await inventory(block)).leftOut[1]?.problem).to.equal('no disk of the VM is an image file')
  })

  it('a volume with data that a Compose project no longer uses is reported as left out', async () => {
    for (const name of ['project', 'old', 'new', 'pruned']) fs.mkdirSync(at(name))

    fs.writeFileSync(at('old/table'), 'rows')
    const components = ['project', 'old', 'pruned'].map((name) => ({name: at(name), files: 1, sizeBytes: 4}))
    const paths = [at('project'), at('new')]
    const capture = async (settings: ServiceSettings, previous: readonly Component[]) => {
      const state = {runs: () => []}
      const autopilot = new StubAutopilot({programs: new Programs(process.env), state})
      const earlier = [{id: RUN, run: RUN, time: 0, sizeBytes: 12, components: previous}]
      const capturer = fileCapturer(settings, {paths: async () => ok(paths)}, autopilot)
      const captured = await capturer.capture({run: RUN, earlier}, () => okAsync())
      return expectOk(captured).components.filter(({leftOut}) => leftOut !== undefined)
    }

    const project = service({type: 'docker', compose: at('project')})
    const leftOut = await capture(project, components)
    expect(leftOut.map(({name}) => name)).to.deep.equal([at('old')])
    expect(await capture(project, leftOut)).to.deep.equal(leftOut)
    expect(await capture(service({paths}), components)).to.deep.equal([])
  })

  it('an entry that a plugin no longer writes is reported, unless it is dated, unused or excluded', async () => {
    const script = `cd "$(sed 's/.*"directory":"\\([^"]*\\)".*/\\1/')" || exit
      mkdir empty files; touch db.sql export-2026-01-31.json files/a scratch.tmp; echo '{}'`
    const plugin = {name: 'notes', timeoutMs: 300_000, options: {}, find: () => ok(program('plugin', script))}
    const notes = service({type: 'plugin', plugin: plugin as unknown as Plugin, exclude: ['*.tmp']})
    const {components} = await captureFiles(notes)
    expect(components.map(({mayBeEmpty = false, name}) => [name, mayBeEmpty])).to.have.deep.members([
      ['/db.sql', false],
      ['/empty', true],
      ['/export-2026-01-31.json', true],
      ['/files', false],
    ])
    expect(fs.existsSync(`/var/tmp/homelab-${RUN}-${notes.name}`)).to.equal(false)
  })

  it('a plugin that succeeds without writing a file is reported', async () => {
    const file = program('plugin', `mkdir ${at('files/empty')}; echo '{}'`)
    const plugin = {name: 'notes', timeoutMs: 300_000, options: {}, find: () => ok(file)} as unknown as Plugin
    const notes = service({type: 'plugin', plugin})
    fs.mkdirSync(at('files'))
    const written = await kindOf(notes).layout!.write!(notes, at('files'), new Programs(process.env))
    expect(expectErr(written).message).to.equal('plugin notes wrote no files for the backup of app')
  })
})

/** For each service type, the title of a test that omits a component from the backup and expects a problem. */
const OMISSION_TESTS: Readonly<Record<string, string>> = {
  vm: 'names the included and excluded disks of a VM, but no CD-ROM drive',
  lxc: 'names the included and excluded mount points of a container',
  host: 'fails for a path that is missing before, or after, the tree is read',
  systemd: 'fails for a path that is missing before, or after, the tree is read',
  generic: 'fails for a path that is missing before, or after, the tree is read',
  unraid: 'a backup of the boot device fails if the device has dropped off its mount point',
  docker: 'a project consists of its folder, volumes and mounts, with symbolic links resolved',
  libvirt: 'a libvirt disk that is missing or is not a file is reported as left out',
  esxi: 'a backup follows disks into subfolders and other datastores, and lists those that it leaves out',
  'plugin-guest': 'reports a component that is left out, and keeps the replaced guest that still has it',
  plugin: 'a plugin that succeeds without writing a file is reported',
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
  const page = fs.readFileSync('docs/getting-started/what-ok-means.md', 'utf8')
  const [, table = ''] = page.split('\n| Service type')
  const firstCells = table.match(/^\| `[^|]+/gm) ?? []
  expect(firstCells.join(' ').match(/[\w-]+/g)).to.have.members(SERVICES.map(({type}) => type))
})
