import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import * as fc from 'fast-check'
import {okAsync} from 'neverthrow'
import {parse, stringify} from 'yaml'
import {draftText} from '../../../../src/autopilot/config/draft.js'
import {loadAutopilot} from '../../../../src/autopilot/config/load.js'
import {refreshText} from '../../../../src/autopilot/config/refresh.js'
import {AutopilotInventory} from '../../../../src/autopilot/platforms/proxmox/discovery.js'
import type {AppEnvironment} from '../../../../src/config/locations.js'
import type {Guest} from '../../../../src/domain/guest.js'
import type {NodeStorage} from '../../../../src/domain/storage/storage.js'
import {JobRepository} from '../../../../src/repositories/cluster/jobs.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../helpers/result.js'

interface Service {
  readonly name: string
  readonly type: string
  readonly vmid?: number
}
type File = Readonly<Record<string, unknown>> & {readonly services: readonly Service[] | null}

const guest = (vmid: number, name = `guest-${vmid}`): Guest => ({
  vmid,
  name,
  type: vmid % 2 === 0 ? 'qemu' : 'lxc',
  node: vmid % 3 === 0 ? 'b' : 'a',
  status: 'running',
  template: false,
  tags: [],
})
const storage = (name: string, node: string, shared = true): NodeStorage => ({
  storage: name,
  node,
  shared,
  available: true,
  content: ['backup'],
  totalBytes: 10,
  usedBytes: 1,
})

describe('refreshing a config file', () => {
  let folder: string
  beforeEach(() => (folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-refresh-'))))
  afterEach(() => fs.rmSync(folder, {recursive: true, maxRetries: 10}))

  let storages: readonly NodeStorage[]
  beforeEach(() => (storages = [storage('nas', 'a'), storage('local', 'b', false)]))

  const inventory = (guests: readonly Guest[]): AutopilotInventory => {
    const pve = new StubPve()
    pve.stub(JobRepository).list.callsFake(() => okAsync([]))
    pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], guests: [...guests], storages} as never))
    pve.stub(Inventory).isFree.callsFake((vmid) => okAsync(!guests.some((existing) => existing.vmid === vmid)))
    pve.stub(GuestRepository).config.callsFake(() => okAsync({rootfs: 'nas:1', scsi0: 'nas:1'} as never))
    return new AutopilotInventory(pve)
  }

  const load = (text: string) => {
    const file = path.join(folder, 'homelab-autopilot.yaml')
    fs.writeFileSync(file, text, {mode: 0o600})
    const environment = {env: {}, cwd: folder, home: folder, configDir: folder, dataDir: folder, unique: () => ''}
    return loadAutopilot(environment as unknown as AppEnvironment, {
      file,
      text,
      timeZone: 'UTC',
      signal: new AbortController().signal,
      onUnapproved: () => {},
    })
  }

  const refresh = async (text: string, guests: readonly Guest[]) => {
    const settings = expectOk(await load(text))
    const changes = expectOk(await inventory(guests).changes(settings))
    return refreshText(text, changes, [], async (draft) => (await load(draft)).isOk())
  }

  it('a refresh keeps all comments, and every setting that is not about a deleted guest', async () => {
    let count = 0
    /** Edits by hand. Each returns the text and the comments that it has lost. */
    const edits: Readonly<Record<string, (text: string, dice: number) => string>> = {
      comment: (text, dice) => insert(text, dice, `${' '.repeat(dice % 5)}# remark ${++count}.`),
      remark: (text, dice) => {
        const lines = text.split('\n')
        const at = dice % (lines.length - 1)
        lines[at] = `${lines[at]!.replace(/\r$/, '')}  # remark ${++count}.`
        return lines.join('\n')
      },
      // Services in several lines, with settings of their own.
      setting: (text, dice) => {
        const lines = text.split('\n')
        const listed = lines.flatMap((line, at) => (/^\s*- \{name: guest/.test(line) ? [at] : []))
        const at = listed[dice % listed.length]
        if (at === undefined) return text

        const [, indent = '', value = '', rest = ''] = /^(\s*)- (\{.*?\})(?=\s*(?:#.*)?$)(.*)$/.exec(lines[at]!) ?? []
        const service = {...(parse(value) as object), exclude: undefined, external_url: `https://one.lan/${++count}`}
        const block = `${stringify([service]).trimEnd()} # remark ${++count}.`.split('\n')
        lines.splice(at, 1, ...block.map((line, index) => `${indent}${line}${index === 0 ? rest : ''}`))
        return lines.join('\n')
      },
      dependency: (text) => {
        const [first, second] = (parse(text) as File).services ?? []
        return first === undefined || second === undefined || text.includes('depends_on')
          ? text
          : text.replace(`name: ${first.name}`, (found) => `${found}, depends_on: ${second.name}`)
      },
      channel: (text) =>
        text.replace(/^notifications:.*$/m, (line) => `${line}\n  - {type: ntfy, url: "https://a.lan/${++count}"}`),
      schedule: (text, dice) => text.replace(/schedule: .*/, `schedule: "0${dice % 9}:15"`),
      all: (text) => text.replace(/^guests: all/m, '#guests: all'),
      json: (text) => (text.includes('#') ? text : JSON.stringify(parse(text))),
      windows: (text) => text.replaceAll(/\r?\n/g, '\r\n'),
    }
    const step = fc.record({
      what: fc.constantFrom(...Object.keys(edits), 'create', 'create', 'delete', 'rename'),
      dice: fc.nat(10_000),
    })
    await fc.assert(
      fc.asyncProperty(fc.array(step, {maxLength: 12}), fc.boolean(), async (steps, areAll) => {
        let guests: readonly Guest[] = [guest(100), guest(101), guest(102), guest(103)]
        let text = draftText(expectOk(await inventory(guests).draft()), {context: 'lab'})
        if (!areAll) text = (await refresh(edits['all']!(text, 0), guests)).text

        for (const {dice, what} of steps) {
          const chosen = guests[dice % Math.max(1, guests.length)]
          if (what === 'create') {
            guests = [...guests, guest(200 + (dice % 50))].filter(isFirst)
          } else if (what === 'delete') {
            guests = guests.filter((existing) => existing !== chosen)
          } else if (what === 'rename') {
            guests = guests.map((existing) =>
              existing === chosen ? guest(existing.vmid, `other-${existing.vmid}`) : existing,
            )
          } else {
            const edited = edits[what]!(text, dice)
            // A user would not keep an edit that makes the file invalid.
            if ((await load(edited)).isOk()) text = edited
          }

          const before = text
          const {text: after} = await refresh(before, guests)
          const [old, now] = [parse(before) as File, parse(after) as File]
          expect({...now, services: 0}).to.deep.equal({...old, services: 0})
          for (const service of old.services ?? []) {
            if (guests.some(({vmid}) => vmid === service.vmid)) expect(now.services).to.deep.include(service)
          }

          for (const [remark] of before.matchAll(/# remark \d+\./g)) expect(after).to.contain(remark)

          expect((await load(after)).isOk(), after).to.equal(true)
          const listed = new Set(now.services?.map(({vmid}) => vmid))
          if (now['guests'] !== 'all') for (const {vmid} of guests) expect(listed.has(vmid), after).to.equal(true)

          expect((await refresh(after, guests)).text).to.equal(after)
          text = after
        }
      }),
      {numRuns: 50, seed: 1},
    )
  })

  for (const text of ['services: null # none yet\n', 'global:\n  services: ~\n', '{"services": null}']) {
    it(`a refresh adds a guest to the empty list in ${JSON.stringify(text)}`, async () => {
      const {services} = expectOk(await load((await refresh(text, [guest(100)])).text))
      expect(services.map(({name}) => name)).to.deep.equal(['guest-100'])
    })
  }

  it('a refresh does not add test guests', async () => {
    const test = {...guest(99_000, 'test-web'), tags: ['homelab-test', 'run-1']}
    expect((await refresh('services:\n', [guest(100), test])).added).to.deep.equal(['guest-100'])
  })

  it('a refresh gives a guest its own storage if its node lacks the default storage', async () => {
    const {text} = await refresh('backup: {storage: nas}\nguests: all\n', [guest(100), guest(102)])
    expect((parse(text) as File).services).to.deep.equal([{name: 'guest-102', type: 'vm', vmid: 102, storage: 'local'}])
  })

  for (const backup of [
    '{proxmox_backup_server: {server: pbs.lan, datastore: guests}}',
    '{proxmox_backup_server: {server: pbs.lan, datastore: guests}, storage: nas}',
    '{direct_storage: {path: /mnt/backups}, fallback_storage: nas}',
    '{direct_storage: {node_paths: {b: /mnt/backups}}, storage: nas}',
    '{root: /mnt/pve/backups}',
    '{storage: not-added-yet}',
    '{storage: offline}',
  ]) {
    it(`a refresh gives no guest its own storage with backup: ${backup}`, async () => {
      storages = [...storages, {...storage('offline', 'b'), available: false}]
      const {text} = await refresh(`backup: ${backup}\n`, [guest(102)])
      expect((parse(text) as File).services).to.deep.equal([{name: 'guest-102', type: 'vm', vmid: 102}])
      expect((await refresh(`backup: ${backup}\nguests: all\n`, [guest(102)])).added).to.deep.equal([])
    })
  }

  it('a refresh comments out deleted guests, unless another setting needs them', async () => {
    const text = [
      'services: # mine',
      '  # the first',
      '  - name: web # on the old disk',
      '    type: vm',
      '    vmid: 100',
      '',
      '    # why not',
      '    depends_on: db',
      '  -',
      '    {name: db, type: vm, vmid: 102} # data',
      '  # the end',
      'timezone: UTC',
    ].join('\n')
    const none = await refresh(text, [guest(100)])
    expect(none).to.deep.include({text, gone: [], needed: ['db']})
    const {gone, text: after} = await refresh(text, [guest(102)])
    expect(gone).to.deep.equal(['web'])
    expect(after).to.equal(
      [
        'services: # mine',
        '  # the first',
        '  # web was deleted from the cluster:',
        '  #- name: web # on the old disk',
        '  #  type: vm',
        '  #  vmid: 100',
        '',
        '  #  # why not',
        '  #  depends_on: db',
        '  -',
        '    {name: db, type: vm, vmid: 102} # data',
        '  # the end',
        'timezone: UTC',
      ].join('\n'),
    )
    const both = await refresh(after, [guest(103)])
    expect(parse(both.text)).to.deep.equal({
      services: [{name: 'guest-103', type: 'lxc', vmid: 103}],
      timezone: 'UTC',
    })
  })
})

const isFirst = (candidate: Guest, at: number, all: readonly Guest[]): boolean =>
  all.findIndex(({vmid}) => vmid === candidate.vmid) === at

function insert(text: string, dice: number, line: string): string {
  const lines = text.split('\n')
  lines.splice(dice % lines.length, 0, line)
  return lines.join('\n')
}
