import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {checkPlugins, pluginOf} from '../../../../src/autopilot/config/plugins.js'
import {runPlugin, type PluginRequest} from '../../../../src/autopilot/core/programs/plugin.js'
import {Programs} from '../../../../src/autopilot/core/programs/program.js'
import {ConfigFolder} from '../../../helpers/cli/config-folder.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const REQUEST: PluginRequest = {action: 'check', service: {name: 'db'}}

/** Plugin mistakes and their error messages. */
const MISTAKES: Readonly<Record<string, readonly [script: string, message: string]>> = {
  'says why it fails': ['echo "no space left" >&2; exit 3', 'no space left'],
  'says it in JSON': [`echo '{"error": "3 jobs wait"}'`, '3 jobs wait'],
  'fails without a word': ['exit 3', 'the program failed with exit code 3'],
  'is killed': ['kill -9 $$', 'the program was killed by SIGKILL, probably because it ran out of memory'],
  'hangs, with all that it has started': ['sleep 600 & echo $! >"$0.child"; wait', 'the program did not end within 1s'],
  'hangs, with what has left its session and its parent': [
    `setsid sh -c 'sleep 600 & echo $! >"$0.new"; mv "$0.new" "$0.child"' "$0" & sleep 600`,
    'the program did not end within 1s',
  ],
  'prints nothing': ['true', 'the program printed nothing, but must print JSON (at least {})'],
  'prints no JSON': ['echo done', 'the output is not a single JSON document'],
  'prints two documents': ['echo "{}{}"', 'the output is not a single JSON document'],
  'prints a list': [
    'echo "[]"',
    'the program printed an invalid response (valid keys: error, services, guests, warnings, updates)',
  ],
  'prints an unknown key': [
    `echo '{"ok": false}'`,
    'the program printed an invalid response: check "ok" (valid keys: error, services, guests, warnings, updates)',
  ],
  'prints without end': ['yes', 'the program printed more than 1 MiB'],
  'complains without end': ['yes >&2', 'the program printed more than 1 MiB'],
  'needs a program that is not installed': [
    '#!/no/such/program',
    'the program cannot be started: the interpreter in its #! line is not installed',
  ],
}

describe('plugins', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => folder.remove())

  const write = (script: string): string =>
    folder.write('plugins.d/one', script.startsWith('#!') ? script : `#!/bin/sh\n${script}\n`, 0o755)
  const plugin = (options: Record<string, unknown> = {}, timeout = '5m') =>
    pluginOf({plugin: 'one', options, timeout}, {file: folder.file, uid: process.getuid?.()})
  const run = async (options?: Record<string, unknown>, timeout?: string) =>
    runPlugin(plugin(options, timeout), REQUEST, new Programs(process.env))

  it('a plugin receives the request and its options unchanged', async () => {
    write(`cat >"$0.request"; echo '{"warnings": ["old"]}'`)
    const options = {list: [1, {deep: null}], text: 'ü "'}
    expect(expectOk(await run(options))).to.deep.equal({warnings: ['old']})
    expect(JSON.parse(folder.read('plugins.d/one.request'))).to.deep.equal({...REQUEST, options})
  })

  for (const [what, [script, message]] of Object.entries(MISTAKES)) {
    it(`a plugin call fails with a clear message if the plugin ${what}`, async () => {
      const file = write(script)
      const failed = expectErr(await run({}, what.startsWith('hangs') ? '1s' : undefined))
      expect([failed.kind, failed.message]).to.deep.equal(['task-failed', `plugin one: ${message}`])
      if (!fs.existsSync(`${file}.child`)) return

      const state = `/proc/${fs.readFileSync(`${file}.child`, 'utf8').trim()}/stat`
      // A killed process may take a moment, and stay as a zombie.
      while (fs.existsSync(state) && !/ [XZ] /.test(fs.readFileSync(state, 'utf8'))) await new Promise(setImmediate)
    })
  }

  it('a plugin call ends although a child process keeps its output open', async () => {
    // The child process outlasts the timeout of the test.
    const child = `env -i setsid sh -c 'echo $$ >"$0"; exec sleep 600' "$0.away"`
    write(`${child} & while [ ! -s "$0.away" ]; do :; done; echo '{}'`)
    const answered = await run()
    process.kill(Number(folder.read('plugins.d/one.away')))
    expect(answered.isOk()).to.equal(true)
  })

  it('a plugin cannot leak its secrets in messages', async () => {
    write('cat >&2; exit 1')
    const options = {url: 'https://vault.lan', admin: {token: 'correct horse'}, password: 12_345}
    const {message} = expectErr(await run(options))
    expect(message)
      .to.contain('vault.lan')
      .and.to.not.match(/correct|12345/)
  })

  it('a plugin runs only if no other user can change it', async () => {
    const problemOf = (): string => expectErr(checkPlugins([plugin(), plugin()])).message
    const file = path.join(folder.path, 'plugins.d/one')
    expect(problemOf()).to.equal(`invalid plugin: ${file}: does not exist`)
    expect(expectErr(await run()).kind).to.equal('config-invalid')
    write('echo "{}"')
    fs.chmodSync(file, 0o644)
    expect(problemOf()).to.contain('is not executable')
    fs.chmodSync(file, 0o757)
    expect(problemOf()).to.contain(`${file}: is writable by other users`)
    fs.chmodSync(file, 0o755)
    expect(checkPlugins([plugin()]).isOk()).to.equal(true)
    fs.chmodSync(path.dirname(file), 0o777)
    expect(problemOf()).to.contain(`${path.dirname(file)}: is writable by other users`)
    fs.chmodSync(path.dirname(file), 0o755)
    const elsewhere = folder.write('open/one', '#!/bin/sh\necho "{}"\n', 0o755)
    fs.rmSync(file)
    fs.symlinkSync(elsewhere, file)
    expect((await run()).isOk()).to.equal(true)
    fs.chmodSync(path.dirname(elsewhere), 0o777)
    expect(problemOf()).to.contain(`${path.dirname(elsewhere)}: is writable by other users`)
  })
})
