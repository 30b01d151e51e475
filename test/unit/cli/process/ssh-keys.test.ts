import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {Readable} from 'node:stream'
import {expect} from 'chai'
import sinon from 'sinon'
import {processRuntime, type Runtime} from '../../../../src/cli/process/runtime.js'
import {keysFromUrl, readSshKeys} from '../../../../src/cli/process/ssh-keys.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ5C5f1E5oS2uVY0yCwO6mBvQbiZsJQdr1cSrwCq ann'
const OTHER = KEY.replace('ann', 'bob')

describe('SSH keys for a guest', () => {
  let folder: string
  const signal = new AbortController().signal
  const runtime = (env: Runtime['env'], stdin = ''): Runtime => ({
    ...processRuntime(),
    env,
    stdin: Object.assign(Readable.from([stdin]), {isTTY: false}),
  })
  const script = (lines: string) => {
    fs.writeFileSync(path.join(folder, 'ssh-add'), `#!/bin/sh\n${lines}\n`, {mode: 0o755})
    return runtime({PATH: folder})
  }

  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-keys-'))
  })

  afterEach(() => fs.rmSync(folder, {recursive: true, maxRetries: 10}))

  it('no SSH keys are returned without a source', async () => {
    expect(expectOk(await readSshKeys({}, runtime({}), signal))).to.equal(undefined)
  })

  it('SSH key files may have Windows line endings', async () => {
    fs.writeFileSync(path.join(folder, 'id.pub'), `\uFEFF${KEY}\r\n`, 'utf16le')
    const keys = await readSshKeys({files: [path.join(folder, 'id.pub')]}, runtime({}), signal)
    expect(expectOk(keys)).to.deep.equal([KEY])
  })

  it('SSH keys are read from files, the home folder and stdin, without duplicates', async () => {
    fs.writeFileSync(path.join(folder, 'id.pub'), `${KEY}\n`)
    const files = [path.join(folder, 'id.pub'), '~/id.pub', '-']
    const keys = await readSshKeys({files}, runtime({HOME: folder}, `${OTHER}\n`), signal)
    expect(expectOk(keys)).to.deep.equal([KEY, OTHER])
  })

  it('~/ in the path of an SSH key works without HOME', async () => {
    fs.writeFileSync(path.join(folder, 'id.pub'), KEY)
    const homedir = sinon.stub(os, 'homedir').returns(folder)
    const keys = await readSshKeys({files: ['~/id.pub']}, runtime({}), signal)
    homedir.restore()
    expect(expectOk(keys)).to.deep.equal([KEY])
  })

  it('SSH keys are read from the agent, which is asked only for public keys', async () => {
    const keys = await readSshKeys({agent: true}, script(`[ "$*" = -L ] && echo "${KEY}"`), signal)
    expect(expectOk(keys)).to.deep.equal([KEY])
  })

  for (const [what, lines, said] of [
    ['the agent has no keys', 'exit 1', 'the agent has no keys'],
    ['does not answer', 'exit 2', 'no SSH agent running'],
    ['cannot be asked', undefined, 'ssh-add not found'],
  ] as const) {
    it(`the error names a fix when the SSH agent ${what}`, async () => {
      const failed = await readSshKeys(
        {agent: true},
        lines === undefined ? runtime({PATH: folder}) : script(lines),
        signal,
      )
      expect(expectErr(failed)).to.include({kind: 'usage'})
      expect(expectErr(failed).message).to.contain(said)
    })
  }

  const answering = (status: number, body: string, url?: string) => {
    const requested: string[] = []
    const fetch = (async (address: string) => {
      requested.push(address)
      return {ok: status === 200, status, url: url ?? address, text: async () => body}
    }) as unknown as typeof globalThis.fetch
    return {requested, fetcher: {fetch, signal}}
  }

  it('SSH keys are fetched from sites that publish them', async () => {
    const {requested, fetcher} = answering(200, `${KEY}\n`)
    for (const source of ['gh:ann', 'gl:ann', 'lp:ann', 'https://example.org/keys']) {
      expect(expectOk(await keysFromUrl(source, fetcher)), source).to.deep.equal([KEY])
    }

    expect(requested).to.deep.equal([
      'https://github.com/ann.keys',
      'https://gitlab.com/ann.keys',
      'https://launchpad.net/~ann/+sshkeys',
      'https://example.org/keys',
    ])
  })

  it('SSH keys are never taken from HTTP, an error page or a page without keys', async () => {
    for (const source of ['http://example.org/keys', 'gh:a/b', 'xx:ann', 'ann']) {
      const {requested, fetcher} = answering(200, KEY)
      expect(expectErr(await keysFromUrl(source, fetcher)).kind, source).to.equal('usage')
      expect(requested).to.deep.equal([])
    }

    const missing = await keysFromUrl('gh:nobody', answering(404, 'Not Found').fetcher)
    expect(expectErr(missing)).to.include({kind: 'unreachable'})
    expect(expectErr(missing).message).to.contain('404')
    const downgraded = await keysFromUrl('gh:ann', answering(200, KEY, 'http://example.org/').fetcher)
    expect(expectErr(downgraded).kind).to.equal('unreachable')
    expect(expectErr(await keysFromUrl('gh:ann', answering(200, '<html>').fetcher)).kind).to.equal('usage')
    const endless = await keysFromUrl('gh:ann', answering(200, `${KEY}\n`.repeat(100_000)).fetcher)
    expect(expectErr(endless).message).to.contain('response too large')
  })

  it('missing SSH keys are reported with a reason', async () => {
    const why = async (error: Error) => {
      const fetcher = {signal, fetch: (() => Promise.reject(error)) as unknown as typeof globalThis.fetch}
      return expectErr(await keysFromUrl('gh:ann', fetcher)).message.replace(/.*: /, '')
    }

    expect(await why(Object.assign(new Error('aborted'), {name: 'TimeoutError'}))).to.equal('timed out after 15 s')
    expect(await why(new Error('fetch failed', {cause: new Error('ECONNREFUSED')}))).to.equal('ECONNREFUSED')
    expect(await why(new Error('fetch failed'))).to.equal('fetch failed')
  })
})
