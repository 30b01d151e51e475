import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {Readable} from 'node:stream'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import sinon from 'sinon'
import {textFetcher} from '../../../../src/cli/process/fetch-text.js'
import {processRuntime, type Runtime} from '../../../../src/cli/process/runtime.js'
import {keysFromUrl, readSshKeys} from '../../../../src/cli/process/ssh-keys.js'
import {authority} from '../../../helpers/network/certificate.js'
import {httpsServer} from '../../../helpers/network/https-server.js'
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

  it('SSH keys are fetched from sites that publish them', async () => {
    const fetchText = sinon.stub().resolves(ok(`${KEY}\n`))
    for (const source of ['gh:ann', 'gl:ann', 'lp:ann', 'https://example.org/keys']) {
      expect(expectOk(await keysFromUrl(source, fetchText, signal)), source).to.deep.equal([KEY])
    }

    expect(fetchText.args.map(([url]) => url)).to.deep.equal([
      'https://github.com/ann.keys',
      'https://gitlab.com/ann.keys',
      'https://launchpad.net/~ann/+sshkeys',
      'https://example.org/keys',
    ])
  })

  it('SSH keys are never taken from HTTP, or from a page without keys', async () => {
    const fetchText = sinon.stub().resolves(ok('<html>'))
    for (const source of ['http://example.org/keys', 'gh:a/b', 'xx:ann', 'ann']) {
      expect(expectErr(await keysFromUrl(source, fetchText, signal)).kind, source).to.equal('usage')
    }

    expect(fetchText.called).to.equal(false)
    expect(expectErr(await keysFromUrl('gh:ann', fetchText, signal)).kind).to.equal('usage')
  })

  it('the download of SSH keys follows no redirect to HTTP, from where an attacker could lead back to HTTPS', async () => {
    const trusted = await authority('Homelab Test')
    const server = await httpsServer(await trusted.issue(['127.0.0.1']), (_request, response) => {
      response.writeHead(302, {location: 'http://127.0.0.1:1/keys'}).end()
    })
    try {
      const failed = expectErr(await keysFromUrl(`${server.url}/keys`, textFetcher({ca: trusted.cert}), signal))
      expect(failed.message).to.match(/^--ssh-key-url: .* redirects to http:/)
      expect(failed.hint).to.contain('--ssh-key FILE')
    } finally {
      await server.close()
    }
  })
})
