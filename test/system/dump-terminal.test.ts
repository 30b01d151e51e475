import {spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {errAsync} from 'neverthrow'
import sinon from 'sinon'
import {Programs, type Program} from '../../src/autopilot/core/programs/program.js'
import {ENGINES} from '../../src/autopilot/platforms/databases/list.js'
import {loadAndCompare} from '../../src/autopilot/platforms/databases/load.js'
import type {StoredDump} from '../../src/autopilot/platforms/databases/manifest.js'
import {Shell} from '../../src/autopilot/platforms/databases/shell.js'
import {fail, failure} from '../../src/domain/failure.js'
import {shellLine} from '../../src/domain/text/shell-words.js'

const PROBE = 'if (exec </dev/tty) 2>/dev/null; then echo "has a terminal"; else echo "has none"; fi'

describe('The programs that load a dump in a terminal', () => {
  afterEach(() => sinon.restore())

  /** Returns the command line that the host gets if the loader of an engine runs a script. */
  async function loaderLine(engine: (typeof ENGINES)[number], script: string): Promise<string> {
    const programs = new Programs({})
    const run = sinon.stub(programs, 'run').resolves(fail('task-failed', 'not run'))
    sinon
      .stub(engine.dumper, 'load')
      .callsFake((_folder, _contents, shell) => shell.run(script).andThen(() => errAsync(failure('unexpected', 'ran'))))
    const dump = {engine: engine.name, name: 'db', folder: 'db', contents: {tables: {}, settings: {}}} as StoredDump

    expect((await loadAndCompare(dump, '/dump', new Shell(programs, undefined, '/data'))).isErr()).to.equal(true)

    const {args, command}: Program = run.firstCall.args[0]
    return shellLine([command, ...args])
  }

  /** Runs a command line in a new terminal, and returns its output. It presses Ctrl-C when it reads `waiting`. */
  async function inTerminal(line: string): Promise<string> {
    const terminal = spawn('script', ['--quiet', '--command', line, '/dev/null'], {
      env: {...process.env, SHELL: '/bin/sh'},
    })
    let output = ''
    terminal.stdout.on('data', (text) => {
      output += String(text)
      if (output.trimEnd().endsWith('waiting')) terminal.stdin.write('\u0003')
    })
    await once(terminal, 'close')
    return output
  }

  for (const engine of ENGINES) {
    it(`a loader of ${engine.title} cannot open the terminal`, async () => {
      const output = await inTerminal(`${PROBE}; ${await loaderLine(engine, PROBE)}; true`)
      expect(output).to.equal('has a terminal\r\nhas none\r\n')
    })
  }

  it('a loader cannot open the terminal of a host without Perl', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-terminal-'))
    for (const name of ['sh', 'setsid']) fs.symlinkSync(`/bin/${name}`, path.join(folder, name))

    const output = await inTerminal(`PATH=${folder}; ${await loaderLine(ENGINES[0]!, PROBE)}; true`)

    fs.rmSync(folder, {recursive: true})
    expect(output).to.equal('has none\r\n')
  })

  it('Ctrl-C ends the child processes of a loader', async () => {
    const line = await loaderLine(
      ENGINES[0]!,
      'trap : INT; sh -c "echo waiting; exec sleep 1000"; echo "ended with $?"',
    )
    expect(await inTerminal(`trap : INT; ${line}; true`)).to.contain('ended with 130')
  })
})
