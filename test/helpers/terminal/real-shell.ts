import {spawn, type ChildProcessWithoutNullStreams} from 'node:child_process'
import {once} from 'node:events'
import {expect} from 'chai'
import {err, okAsync, ResultAsync} from 'neverthrow'
import type {SinonStubbedInstance} from 'sinon'
import {failure} from '../../../src/domain/failure.js'
import type {Guest} from '../../../src/domain/guest.js'
import {ConsoleRepository, type WaitingConsole} from '../../../src/repositories/guest/console.js'
import {GuestRepository} from '../../../src/repositories/guest/guests.js'
import {ContainerShellService} from '../../../src/services/shell/container-shell.js'
import {MAX_OUTPUT} from '../../../src/services/shell/typed-script.js'
import {StubPve} from '../proxmox/stub-pve.js'
import {expectErr, expectOk} from '../result.js'

const guest: Guest = {vmid: 200, name: 'dns', type: 'lxc', node: 'a', status: 'running', template: false, tags: []}

/** Tests `ContainerShellService` with a real shell on a pseudo-terminal. As on a node, the shell outlives each connection. */
export function describeRealShell(command: string): void {
  describe(`a container console with ${command}`, function () {
    this.timeout(30_000)
    let child: ChildProcessWithoutNullStreams
    let service: ContainerShellService
    let consoles: SinonStubbedInstance<ConsoleRepository>
    const run = async (script: string, {timeoutMs = 20_000, signal = new AbortController().signal} = {}) =>
      service.run(guest, script, {timeoutMs, signal})
    const resultOf = async (script: string) => expectOk(await run(script))

    beforeEach(() => {
      const env = {PATH: process.env['PATH'], TERM: 'xterm', HISTFILE: '', PS1: '\u001B[32mroot\u001B[0m# '}
      child = spawn('script', ['-qec', `stty rows 20 cols 80; exec ${command}`, '/dev/null'], {env})
      const pve = new StubPve()
      const guests = pve.stub(GuestRepository)
      guests.status.returns(okAsync('running'))
      guests.config.returns(okAsync({cmode: 'shell'}))
      consoles = pve.stub(ConsoleRepository)
      consoles.openGuest.returns(okAsync({what: 'the console'} as WaitingConsole))
      consoles.join.callsFake((_, {onOutput}) => {
        const forward = (bytes: Buffer): void => void onOutput(bytes)
        child.stdout.on('data', forward)
        return okAsync({
          write: async (bytes: Uint8Array) => void child.stdin.write(bytes),
          resize() {},
          closed: new Promise<never>(() => {}),
          close: async () => void child.stdout.off('data', forward),
        })
      })
      service = pve.service(ContainerShellService)
    })

    afterEach(async () => {
      child.kill('SIGKILL')
      await once(child, 'exit')
    })

    it('passes long lines and special characters unchanged', async () => {
      const text = `${'ü€1\t!! \'"$x` \\c %s ^7'.repeat(400)}\n~.\n`
      expect(await resultOf(`cat <<'END'\n${text}END\nexit 3`)).to.deep.equal({exitCode: 3, output: text})
    })

    it('gives the script no input and no terminal, and cleans its output', async () => {
      const script = String.raw`cat; test -t 1 && echo pager; printf '\033[31mred\033[0m\a' >&2`
      expect(await resultOf(script)).to.deep.equal({exitCode: 0, output: 'red'})
    })

    it('runs simultaneous scripts in turn, also after a syntax error', async () => {
      const results = await Promise.all(['echo "', '', 'exit 7'].map((script) => resultOf(script)))
      expect(results.map(({exitCode}) => exitCode)).to.deep.equal([2, 0, 7])
    })

    it('keeps the end of long output', async () => {
      const {output} = await resultOf('seq 30000')
      expect(output)
        .to.have.length.at.most(MAX_OUTPUT)
        .and.match(/\n30000\n$/)
    })

    it('a console that never connects is not supported, so that callers try SSH', async () => {
      consoles.join.callsFake((_, {signal}) =>
        ResultAsync.fromSafePromise(once(signal!, 'abort')).andThen(() => err(failure('interrupted', 'aborted'))),
      )
      expect(expectErr(await run('true', {timeoutMs: 50})).kind).to.equal('not-supported')
    })

    it('is usable after a timeout and after an abort', async () => {
      await resultOf('true')
      expect(expectErr(await run('sleep 100', {timeoutMs: 200})).kind).to.equal('timeout')
      expect(expectErr(await run('sleep 100', {signal: AbortSignal.timeout(200)})).kind).to.equal('interrupted')
      expect(await resultOf('echo next')).to.deep.equal({exitCode: 0, output: 'next\n'})
    })
  })
}
