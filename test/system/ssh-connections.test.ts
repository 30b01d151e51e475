import {spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {SshConnections} from '../../src/autopilot/core/programs/ssh-connections.js'
import {PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {IMPORT_SOURCES} from '../helpers/cli/sources.js'
import {startNodeSshd, type NodeSshd} from '../helpers/network/node-sshd.js'
import {expectErr, expectOk} from '../helpers/result.js'

const host = {destination: `${os.userInfo().username}@apps`}

async function until(isTrue: () => boolean): Promise<void> {
  while (!isTrue()) await sleep(50)
}

describe('shared SSH connections', () => {
  let sshd: NodeSshd
  let connections: SshConnections | undefined
  const at = (name: string): string => path.join(sshd.home, name)
  const script = (line: string) => ({command: 'sh', args: ['-c', line], host})

  function sharingPrograms(parent?: string): Programs {
    connections = new SshConnections(sshd.env, parent)
    return new Programs(sshd.env, {connections})
  }

  /** Returns the command lines of the ssh processes that use this server's key. */
  function sshProcesses(): string[] {
    const pids = fs.readdirSync('/proc').filter((name) => /^\d+$/.test(name))
    const lines = pids.map((pid) => {
      try {
        return fs.readFileSync(`/proc/${pid}/cmdline`, 'utf8')
      } catch {
        return ''
      }
    })
    // The process of a shared connection renames itself after its socket.
    const names = [at('user'), ...sockets()]
    return lines.filter((line) => names.some((name) => line.includes(name)))
  }

  /** Returns the sockets that ssh was told to use. */
  function sockets(): string[] {
    const calls = fs.existsSync(at('calls')) ? fs.readFileSync(at('calls'), 'utf8') : ''
    return [...new Set(calls.match(/(?<=-oControlPath=)\S+/g))]
  }

  /** Starts the server. The client reads the config file `ssh_config`, and records its arguments in `calls`. */
  async function startServer(settings?: string): Promise<void> {
    sshd = await startNodeSshd('apps', settings)
    const client = fs.readFileSync(at('client/ssh'), 'utf8').replace('-F /dev/null', `-F ${at('ssh_config')}`)
    fs.writeFileSync(at('ssh_config'), '')
    sshd.program('client/ssh', `echo "$*" >>${at('calls')}\n${client}`)
  }

  afterEach(async () => {
    await connections?.close()
    connections = undefined
    sshd.stop()
  })

  describe('of commands', () => {
    function configure(service: object, destination: object = {root: at('backups')}): void {
      fs.mkdirSync(at('data'))
      fs.writeFileSync(at('data/letter.txt'), 'Dear Ann')
      const app = {name: 'app', type: 'generic', host: host.destination, backup_paths: [at('data')], ...service}
      const config = {backup: {...destination, backend: 'restic'}, services: [app]}
      fs.mkdirSync(at('config.d'))
      fs.writeFileSync(at('config.d/homelab-autopilot.yaml'), JSON.stringify(config), {mode: 0o600})
    }

    function start(line: string) {
      const env = {
        PATH: `${at('client')}:${process.env['PATH']}`,
        HOME: sshd.home,
        HOMELAB_CONFIG_DIR: at('config.d'),
      }
      return spawn(RUNTIME, [PROGRAM, 'autopilot', ...line.split(' ')], {env, stdio: ['ignore', 'pipe', 'pipe']})
    }

    async function loginsOf(line: string): Promise<number> {
      const before = sshd.logins()
      const command = start(line)
      const [stdout, stderr, [code]] = await Promise.all([
        text(command.stdout),
        text(command.stderr),
        once(command, 'close'),
      ])
      expect(code, stdout + stderr).to.equal(0)
      expect(stderr).not.to.match(/mux_|socket/i)
      return sshd.logins() - before
    }

    it('neither a host nor an SFTP server gets the agent or a password, whatever the SSH configuration says', async () => {
      await startServer()
      configure({}, {repository: `sftp:apps:${at('backups')}`, repository_password: 'correct horse battery'})
      fs.writeFileSync(at('ssh_config'), 'ForwardAgent yes\nBatchMode no')
      const client = fs.readFileSync(at('client/ssh'), 'utf8')
      const recordSettings = `/usr/bin/ssh -G -F ${at('ssh_config')} "$@" | grep -E '^(batchmode|forwardagent)' >>${at('settings')}`
      // A request to a shared connection opens no session.
      sshd.program('client/ssh', `case " $*" in *' -O'*) ;; *) ${recordSettings} ;; esac\n${client}`)

      await loginsOf('backup run')

      expect(fs.readFileSync(at('calls'), 'utf8')).to.contain('-s sftp')
      expect(fs.readFileSync(at('settings'), 'utf8')).to.match(/^(?:batchmode yes\nforwardagent no\n)+$/)
    })

    it('settings for interactive sessions disturb neither a backup to an SFTP server nor its restore', async () => {
      await startServer()
      configure({}, {repository: `sftp:apps:${at('backups')}`, repository_password: 'correct horse battery'})
      const terminal = ['RemoteCommand false', 'RequestTTY force', 'PermitLocalCommand yes', 'LocalCommand echo hello']
      const forwarding = [`LocalForward ${at('missing/socket')} 127.0.0.1:9`, 'ExitOnForwardFailure yes']
      fs.writeFileSync(at('ssh_config'), [...terminal, ...forwarding].join('\n'))

      await loginsOf('backup run')
      fs.writeFileSync(at('data/letter.txt'), 'Dear Bob, hello')
      await loginsOf('restore app --in-place --yes')

      expect(fs.readFileSync(at('data/letter.txt'), 'utf8')).to.equal('Dear Ann')
    })

    it('a backup, a restore test and a restore each stay below the limit of a firewall, and leave nothing', async () => {
      await startServer()
      configure({pre: 'true', post: 'true'})
      // Usually one each. A machine that is busy, or idle for 30 seconds, logs in again.
      expect(await loginsOf('backup run')).to.be.within(1, 3)
      expect(await loginsOf('backup test app')).to.be.at.most(3)
      fs.writeFileSync(at('data/letter.txt'), 'Dear Bob, hello')
      expect(await loginsOf('restore app --in-place --yes')).to.be.within(1, 3)
      expect(fs.readFileSync(at('data/letter.txt'), 'utf8')).to.equal('Dear Ann')

      expect(fs.readFileSync(at('calls'), 'utf8').match(/-oControlMaster=no/g)).to.have.length.above(15)
      expect(sockets().filter((socket) => fs.existsSync(path.dirname(socket)))).to.deep.equal([])
      await until(() => sshProcesses().length === 0)
    })

    it('a killed run leaves no ssh and no socket after a minute', async () => {
      await startServer()
      configure({pre: `touch ${at('hooked')}; while [ -e ${at('hooked')} ]; do sleep 1; done`})
      const command = start('backup run')
      await until(() => fs.existsSync(at('hooked')))
      expect(sshProcesses()).to.have.length.at.least(2)
      command.kill('SIGKILL')

      const left = () => [...sshProcesses(), ...sockets().filter((socket) => fs.existsSync(path.dirname(socket)))]
      for (let second = 0; second < 60 && left().length > 0; second++) await sleep(1000)

      expect(left()).to.deep.equal([])
    })
  })

  it('programs that start together log in once, in a private folder', async () => {
    await startServer()
    const programs = sharingPrograms()
    const results = await Promise.all([1, 2, 3, 4, 5, 6].map((count) => programs.run(script(`echo ${count}`))))
    expect(results.map((result) => expectOk(result)).join('')).to.equal('1\n2\n3\n4\n5\n6\n')
    expect(sshd.logins()).to.be.within(1, 2)
    expect(fs.statSync(path.dirname(sockets()[0]!)).mode & 0o777).to.equal(0o700)
  })

  it('a program with a new login notices a revoked key, which the shared connection hides', async () => {
    await startServer()
    const programs = sharingPrograms()
    expectOk(await programs.run(script('true')))
    fs.writeFileSync(at('user.pub'), '')
    expect(expectErr(await programs.withNewLogins().run(script('true'))).message).to.contain('Permission denied')
  })

  it('a refused login is tried once, and has the words of ssh', async () => {
    await startServer()
    fs.writeFileSync(at('user.pub'), '')
    const failed = expectErr(await sharingPrograms().run(script('true')))
    expect(failed).to.include({kind: 'unreachable'})
    expect(failed.message).to.contain('Permission denied')
    expect(fs.readFileSync(at('calls'), 'utf8')).not.to.contain('homelab:output')
  })

  it('more programs than MaxSessions succeed, with only their own errors', async () => {
    await startServer('MaxSessions 1')
    const programs = sharingPrograms()
    expectOk(await programs.run(script('true')))
    const running = await Promise.all([1, 2, 3].map(() => programs.start(script('echo here; cat; echo own >&2'))))
    await Promise.all(running.map(({process: child}) => once(child.stdout, 'data')))
    for (const {process: child} of running) child.stdin.end()

    for (const {ended} of running) expect(await ended).to.include({code: 0, stderr: 'own'})

    expect(sshd.logins()).to.be.at.least(3)
  })

  for (const [what, parent] of [
    ['folder is missing', () => at('missing')],
    ['path is too long', () => fs.mkdirSync(at('x'.repeat(70)), {recursive: true})!],
    ['path is much too long', () => fs.mkdirSync(at('x'.repeat(200)), {recursive: true})!],
  ] as const) {
    it(`programs log in by themselves if the socket's ${what}`, async () => {
      await startServer()
      const programs = sharingPrograms(parent())
      expect(expectOk(await programs.run(script('echo one')))).to.equal('one\n')
      expect(expectOk(await programs.run(script('echo two')))).to.equal('two\n')
    })
  }

  it('a ControlPath of the user is left alone', async () => {
    await startServer()
    fs.writeFileSync(at('ssh_config'), `ControlMaster auto\nControlPath ${at('own-socket')}\n`)
    expectOk(await sharingPrograms().run(script('true')))
    expect(fs.readFileSync(at('calls'), 'utf8')).not.to.contain('Control')
  })

  it('paused containers resume if the process with the connection is killed', async () => {
    await startServer()
    sshd.program('bin/docker', `echo "$1" >>${at('docker.log')}`)
    const code = `
      const {Programs} = await import('./src/autopilot/core/programs/program.ts')
      const {SshConnections} = await import('./src/autopilot/core/programs/ssh-connections.ts')
      const {whileInterrupted} = await import('./src/autopilot/platforms/databases/interruption.ts')
      const host = ${JSON.stringify(host)}
      const programs = new Programs(process.env, {connections: new SshConnections(process.env)})
      await programs.run({command: 'true', args: [], host})
      const pause = {consistency: 'pause', kind: 'containers', targets: ['web']}
      const stops = {add: async () => {}, remove() {}}
      await whileInterrupted(pause, {host, programs}, {stops}, () => process.kill(0, 'SIGKILL'))`
    const args = [IMPORT_SOURCES, '--input-type=module', '-e', code]
    const [, signal] = await once(spawn(process.execPath, args, {detached: true, env: sshd.env}), 'exit')
    expect(signal).to.equal('SIGKILL')
    await until(() => fs.readFileSync(at('docker.log'), 'utf8') === 'pause\nunpause\n')
    expect(sockets()).to.have.length.at.least(1)
    await until(() => sshProcesses().length === 0)
  })

  it('a stopped program ends, although it still runs on the host', async () => {
    await startServer()
    const programs = sharingPrograms()
    expectOk(await programs.run(script('true')))
    const running = await programs.start(script(`echo here; while [ -e ${at('config')} ]; do sleep 1; done`))
    await once(running.process.stdout, 'data')
    running.stop()
    expect((await running.ended).code).not.to.equal(0)
    expect(expectOk(await programs.run(script('echo next')))).to.equal('next\n')
  })

  it('a host that stops answering is noticed by a new login, before the keepalives give up', async () => {
    await startServer()
    const programs = sharingPrograms()
    expectOk(await programs.run(script('true')))
    sshd.signal('SIGSTOP')
    const result = await programs.run(script('true')).finally(() => sshd.signal('SIGCONT'))
    expect(expectErr(result).message).to.match(/^cannot connect to .*timed out/)
    expect(fs.readFileSync(at('calls'), 'utf8')).to.contain('-oConnectTimeout=7')
    expectOk(await programs.run(script('true')))
  })

  it('a program logs in again after the host has closed the connection, as in a reboot', async () => {
    await startServer()
    const programs = sharingPrograms()
    const waiting = programs.run(script(`touch ${at('started')}; while [ -e ${at('started')} ]; do sleep 1; done`))
    await until(() => fs.existsSync(at('started')))
    sshd.disconnect()
    expect(expectErr(await waiting).message).to.match(/^cannot connect to .*: the connection was lost$/)
    expectOk(await programs.run(script('true')))
  })
})
