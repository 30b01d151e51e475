import type {ChildProcess} from 'node:child_process'
import {subscribe, unsubscribe} from 'node:diagnostics_channel'
import fs from 'node:fs'
import {expect} from 'chai'
import type {SecretSource} from '../../../src/config/configuration.js'
import {resolveSecret, type SecretEnvironment} from '../../../src/config/resolve-secret.js'
import {Secret} from '../../../src/domain/text/secret.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {plain} from '../../helpers/cli/plain.js'
import {expectErr, expectOk} from '../../helpers/result.js'

describe('resolving a secret', () => {
  let folder: ConfigFolder
  beforeEach(() => {
    folder = new ConfigFolder()
  })
  afterEach(() => folder.remove())

  const uid = process.getuid?.()
  const reveal = async (source: SecretSource, more: Partial<SecretEnvironment> = {}) =>
    expectOk(await resolveSecret(source, {env: {PATH: process.env.PATH}, uid, ...more})).reveal()
  const failure = async (source: SecretSource, more: Partial<SecretEnvironment> = {}) =>
    expectErr(await resolveSecret(source, {env: {PATH: process.env.PATH}, uid, ...more}))
  const node = (script: string): SecretSource => ({kind: 'command', argv: [process.execPath, '-e', script]})

  it("a secret is a value, a variable, or the first line of a file or of a command's output", async () => {
    expect(await reveal({kind: 'value', value: new Secret('v')})).to.equal('v')
    expect(await reveal({kind: 'env', variable: 'X'}, {env: {X: 'from env'}})).to.equal('from env')
    expect(await reveal({kind: 'file', path: folder.write('s', 'from file\r\nurl: x\n')})).to.equal('from file')
    expect(await reveal(node('console.log("from command\\nmore")'))).to.equal('from command')
  })

  it('a secret may have Windows line endings', async () => {
    const bytes = Buffer.from('\uFEFFgrün\r\n', 'utf16le')
    const file = folder.write('s', '')
    fs.writeFileSync(file, bytes)
    expect(await reveal({kind: 'file', path: file})).to.equal('grün')
    expect(await reveal(node(`process.stdout.write(Buffer.from('${bytes.toString('hex')}', 'hex'))`))).to.equal('grün')
    expect(await reveal({kind: 'env', variable: 'X'}, {env: {X: '\uFEFFfrom env\r'}})).to.equal('from env')
  })

  it('refuses a binary secret without printing it', async () => {
    const file = folder.write('s', '')
    fs.writeFileSync(file, Buffer.from('geheimnisvoll-grün', 'latin1'))
    const failed = await failure({kind: 'file', path: file})
    expect(failed).to.include({kind: 'config-invalid', hint: 'Save it as UTF-8'})
    expect(JSON.stringify(failed)).not.to.contain('geheim')
  })

  it('runs a command without a shell', async () => {
    expect(await reveal({kind: 'command', argv: ['echo', '$HOME', ';', 'id', '|', '*']})).to.equal('$HOME ; id | *')
  })

  it('refuses a file that others can read', async () => {
    for (const mode of [0o640, 0o610, 0o604, 0o601]) {
      const file = folder.write(`s${mode}`, 'x', mode)
      expect(plain(await failure({kind: 'file', path: file}))).to.deep.include({
        kind: 'config-invalid',
        hint: `chmod 600 ${file}`,
      })
    }
  })

  it('says which file is missing, and which is empty', async () => {
    expect((await failure({kind: 'file', path: `${folder.path}/missing`})).message).to.equal(
      `secret file ${folder.path}/missing does not exist`,
    )
    expect((await failure({kind: 'file', path: folder.write('s', '\nx')})).message).to.include('no secret in')
  })

  it('says which variable is not set', async () => {
    for (const variable of ['NOPE', 'constructor']) {
      expect((await failure({kind: 'env', variable})).message).to.include(variable)
    }
  })

  it('never prints the output of a failed secret command', async () => {
    const failed = await failure(node('console.error("hunter2-err"); console.log("hunter2-out"); process.exit(3)'))
    expect(failed.message).to.include('exit code 3')
    expect(JSON.stringify(failed)).not.to.include('hunter2')
  })

  it('says when a command does not exist', async () => {
    expect((await failure({kind: 'command', argv: ['/no-such-program-here']})).message)
      .to.include('no-such-program-here')
      .and.include('does not exist')
  })

  it('a secret command gets no stdin, and has a timeout', async () => {
    expect(await reveal(node('process.stdin.on("end", () => console.log("ended")).resume()'))).to.equal('ended')
    const children: ChildProcess[] = []
    const record = (message: unknown) => children.push((message as {process: ChildProcess}).process)
    subscribe('child_process', record)
    const failed = await failure({kind: 'command', argv: ['sleep', '600']}, {commandTimeoutMs: 50})
    unsubscribe('child_process', record)
    expect(failed.message).to.include('timed out after 0.05 s')
    expect(() => process.kill(children[0]!.pid!, 0)).to.throw('ESRCH')
  })
})
