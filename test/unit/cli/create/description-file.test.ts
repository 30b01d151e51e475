import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {Readable} from 'node:stream'
import {expect} from 'chai'
import * as z from 'zod/mini'
import {readGuestSpecs, specField} from '../../../../src/cli/create/description-file.js'
import {guestOptions} from '../../../../src/cli/create/guest-options.js'
import {toFileFields} from '../../../../src/cli/create/options.js'
import {processRuntime} from '../../../../src/cli/process/runtime.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const schema = z.strictObject({
  ...toFileFields(guestOptions),
  name: specField.text,
  template: specField.text,
  onBoot: specField.flag,
  cores: specField.count,
  memory: specField.memory,
  diskSize: specField.disk,
  disks: specField.list,
  cloudInit: z.optional(z.strictObject({user: specField.text, sshKeys: specField.list})),
})

describe('guest files', () => {
  let folder: string

  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-spec-'))
  })

  afterEach(() => fs.rmSync(folder, {recursive: true, maxRetries: 10}))

  const readAll = (text: string, name = 'web.yaml') => {
    fs.writeFileSync(path.join(folder, name), text)
    return readGuestSpecs(name, schema, {...processRuntime(), cwd: folder})
  }

  const read = (text: string, name?: string) => readAll(text, name).map(({values: [only]}) => only!)

  it('a guest file is YAML, with sizes in Proxmox VE units or explicit units', async () => {
    const spec = await read(
      'name: web\nmemory: 2048\ndiskSize: 40\ntags: prod\ndisks: ["local-lvm:8GiB,ssd"]\ncloudInit: {user: ops}\n',
    )
    expect(expectOk(spec)).to.deep.equal({
      name: 'web',
      memory: 2 ** 31,
      diskSize: 40 * 2 ** 30,
      tags: ['prod'],
      disks: ['local-lvm:8GiB,ssd'],
      cloudInit: {user: 'ops'},
    })
    expect(expectOk(await read('memory: "2048"\ndiskSize: "40"'))).to.deep.equal({
      memory: 2 ** 31,
      diskSize: 40 * 2 ** 30,
    })
    expect(expectOk(await read('memory: 1.5GiB')).memory).to.equal(1.5 * 2 ** 30)
  })

  it('a guest file may have Windows line endings', async () => {
    fs.writeFileSync(path.join(folder, 'web.yaml'), '\uFEFFname: web\r\ndescription: Grüße\r\n', 'utf16le')
    const spec = await readGuestSpecs('web.yaml', schema, {...processRuntime(), cwd: folder})
    expect(expectOk(spec).values[0]).to.deep.equal({name: 'web', description: 'Grüße'})
  })

  it('a guest file accepts the common spellings of values', async () => {
    const spec = await read(
      'template: 9000\nonBoot: yes\nstart: Off\ncores: "2"\nname: 007\ntags: [1.10, &a web]\npool: *a\ncloudInit: {<<: {user: ops}}\n',
    )
    expect(expectOk(spec)).to.deep.equal({
      template: '9000',
      onBoot: true,
      start: false,
      cores: 2,
      name: '007',
      tags: ['1.10', 'web'],
      pool: 'web',
      cloudInit: {user: 'ops'},
    })
  })

  it('a guest file describes one guest, a list, or one guest per document', async () => {
    const names = async (text: string) => {
      const {several, values} = expectOk(await readAll(text))
      return {several, names: values.map(({name}) => name)}
    }

    expect(await names('---\nname: a\n---\n')).to.deep.equal({several: false, names: ['a']})
    expect(await names('name: a\n---\n# none\n---\nname: b\n')).to.deep.equal({several: true, names: ['a', 'b']})
    expect(await names('[{name: a}, {name: b}]\n---\nname: c')).to.deep.equal({several: true, names: ['a', 'b', 'c']})
    expect(await names('- name: a')).to.deep.equal({several: true, names: ['a']})
  })

  it('an error in one of several guests names its position', async () => {
    const documents = expectErr(await readAll('name: a\n---\nnaem: b\n---\ncores: x\n'))
    expect(documents.message.split('\n').slice(1)).to.deep.equal([
      'web.yaml:3:1: naem: is not a known key (did you mean name?)',
      'web.yaml:5:1: cores: is not a whole number (write a whole number)',
    ])
    const list = expectErr(await readAll('- name: a\n- cloudInit:\n    usr: b\n- web'))
    expect(list.message.split('\n').slice(1)).to.deep.equal([
      'web.yaml:3:5: [1].cloudInit.usr: is not a known key (did you mean user?)',
      'web.yaml:4:3: [2]: is not a map of keys (write a map of keys)',
    ])
  })

  it('a guest file may be JSON, and may come from stdin', async () => {
    expect(expectOk(await read('{"name": "web", "start": true}', 'web.json'))).to.deep.equal({
      name: 'web',
      start: true,
    })
    const stdin = Object.assign(Readable.from(['name: db\n']), {isTTY: false})
    const spec = await readGuestSpecs('-', schema, {...processRuntime(), stdin})
    expect(expectOk(spec).values[0]).to.deep.equal({name: 'db'})
  })

  it('every error in a guest file names the file, line, column, key and fix', async () => {
    const failed = expectErr(await read('name: web\nmemroy: 4GiB\ncores: two\ncloudInit:\n  usr: ops\n'))
    expect(failed.kind).to.equal('usage')
    expect(failed.message.split('\n').slice(1)).to.deep.equal([
      'web.yaml:2:1: memroy: is not a known key (did you mean memory?)',
      'web.yaml:3:1: cores: is not a whole number (write a whole number)',
      'web.yaml:5:3: cloudInit.usr: is not a known key (did you mean user?)',
    ])
  })

  it('an invalid size explains the expected format', async () => {
    const failed = expectErr(await read('diskSize: big'))
    expect(failed.message).to.equal('invalid description of the guest: web.yaml:1:1: diskSize: is not valid')
    expect(failed.hint).to.equal('write GiB as a number, or a size like 40GiB')
  })

  it('a missing or malformed guest file is a usage error', async () => {
    const runtime = {...processRuntime(), cwd: folder}
    expect(expectErr(await readGuestSpecs('none.yaml', schema, runtime))).to.deep.include({
      kind: 'usage',
      details: {field: '--file', value: 'none.yaml'},
    })
    expect(expectErr(await read('name: [web')).message).to.match(/web\.yaml:1:\d+: is not valid YAML/)
  })
})
