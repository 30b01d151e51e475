import {execFileSync, spawn, spawnSync, type ChildProcess} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {GATE_REFUSAL} from '../../src/autopilot/core/programs/gate-messages.js'
import {asRoot} from '../../src/autopilot/core/programs/guest-programs.js'
import {trustedHostKeys} from '../../src/autopilot/core/programs/known-hosts.js'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {keyLine, parsePublicKey} from '../../src/autopilot/setup/deploy/gate/key-line.js'
import {gateRules} from '../../src/autopilot/setup/deploy/gate/policy.js'
import {gateProgram} from '../../src/autopilot/setup/deploy/gate/program.js'
import {authorizeKeyOn, revokeKeyOn, reachedHost, type Acceptance} from '../../src/autopilot/setup/deploy/ssh.js'
import type {Ssh, SshRun} from '../../src/cli/shell/ssh.js'
import {compact} from '../../src/domain/compact.js'
import {NODE_OPERATIONS, nodeCommand, type NodeCommand} from '../../src/domain/shell/node-commands.js'
import {sshArguments, type SshTarget} from '../../src/domain/shell/ssh-command.js'
import {shellLine} from '../../src/domain/text/shell-words.js'
import {DeployedLab} from '../helpers/autopilot/deployed-lab.js'
import {playScenario, SCENARIOS} from '../helpers/autopilot/gate-scenarios.js'
import {PUBLIC_KEY} from '../helpers/autopilot/gate.js'
import {freePort} from '../helpers/network/free-port.js'
import {expectErr, expectOk} from '../helpers/result.js'

describe('the forced command of a deployed SSH key', () => {
  let home: string
  const at = (name: string): string => path.join(home, name)
  const write = (name: string, text: string): void => {
    fs.mkdirSync(path.dirname(at(name)), {recursive: true})
    fs.writeFileSync(at(name), text, {mode: 0o755})
  }

  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-gate-'))
  })
  afterEach(() => fs.rmSync(home, {recursive: true, force: true}))

  describe('in Perl', () => {
    let lab: DeployedLab
    afterEach(() => lab.stop())

    for (const scenario of SCENARIOS.filter(({allowed}) => allowed !== undefined)) {
      it(`allows the operations of a configuration with ${scenario.title}, and no others`, async () => {
        lab = await DeployedLab.start({pveVersion: '9.2'})
        for (const name of ['bash', 'pct', 'qm', 'sed']) write(`bin/${name}`, '#!/bin/sh\n')

        write('bin/pvesm', `#!/bin/sh\n[ "$1" = extractconfig ] && cat ${at('lxc/100.conf')}\n`)
        lab.gate = (program, words, configOf) => {
          write('gate.pl', program.replace('"configs": "/etc/pve"', `"configs": "${home}"`))
          fs.rmSync(at('lxc'), {recursive: true, force: true})
          for (const vmid of words.join(' ').match(/\b\d{3,4}\b/g) ?? []) {
            if (configOf(Number(vmid)) !== undefined) write(`lxc/${vmid}.conf`, configOf(Number(vmid))!)
          }

          const env = {PATH: `${at('bin')}:/usr/bin:/bin`, SSH_ORIGINAL_COMMAND: shellLine(words)}
          const {status, stderr} = spawnSync('perl', [at('gate.pl')], {env, encoding: 'utf8'})
          expect(stderr).not.to.contain('gate.pl')
          return status !== GATE_REFUSAL.exitCode
        }

        await playScenario(lab, scenario)
      })
    }
  })

  it('deploy asks for its key until an account without a shell accepts it from the container', async () => {
    const lab = await DeployedLab.start({pveVersion: '9.2'})
    try {
      const password = lab.laptop.write('password', 'a-long-enough-password', 0o600)
      const away = {name: 'away', repository: 'sftp:ann@box.invalid:lab', repository_password_file: password}
      const backup = {storage: 'nas', copies: [away]}
      const settings = {backup, services: [{name: 'dns', type: 'lxc'}]}
      lab.laptop.write('homelab-autopilot.yaml', JSON.stringify(settings))
      lab.sftpOnly.add('box.invalid')
      const problemsOfDeploy = async (): Promise<string> => {
        const {exitCode, stdout} = await lab.deploy()
        expect(exitCode).to.equal(9)
        return stdout
      }

      expect(await problemsOfDeploy()).to.contain('your known_hosts file lacks its key')
      lab.laptop.write('known_hosts', `box.invalid ${PUBLIC_KEY}\n`)
      expect(await problemsOfDeploy())
        .to.contain('Permission denied')
        .and.to.contain(lab.publicKey)
      lab.authorized.add('box.invalid')
      const {problems} = (await lab.deploy()).json()
      // Only the container's own check remains, which this simulated container cannot pass.
      expect(problems).to.deep.equal(['dns@away: the simulator cannot use an SFTP repository'])

      lab.laptop.write('homelab-autopilot.yaml', JSON.stringify({...settings, deploy: {ssh_from: ['203.0.113.7']}}))
      expect((await lab.deploy()).stderr).to.match(/only if you put this line[^]*,203\.0\.113\.7"/)
    } finally {
      await lab.stop()
    }
  })

  describe('behind a real SSH server', () => {
    const NAMES = {comment: 'homelab-autopilot@pilot', folder: 'homelab-gate/pilot'}
    const ARCHIVE = 'nas:backup/vzdump-lxc-200-2026_01_31-03_30_00.tar.zst'
    const OTHERS = 'ssh-ed25519 AAAA homelab-autopilot@pilot2\nssh-ed25519 BBBB ann\n'
    const login = `${os.userInfo().username}@127.0.0.1`
    let server: ChildProcess
    let port: number
    let key: string

    /** The SSH connection of the administrator. */
    const admin = {
      settingsOf: () => okAsync({exitCode: 0, stdout: Buffer.alloc(0), stderr: Buffer.alloc(0)}),
      run(_target: unknown, {line}: SshRun) {
        const script = line!.replace('/etc/ssh/ssh_host_*_key.pub', at('host.pub'))
        const {status, stderr, stdout} = spawnSync('sh', ['-c', script], {env: {...process.env, HOME: home}})
        return okAsync({exitCode: status, stdout, stderr})
      },
    } as unknown as Ssh
    const host = reachedHost({destination: login})
    const accept = async (acceptance: Acceptance) =>
      expectOk(await authorizeKeyOn(host, host.target, NAMES, acceptance, admin))
    const keys = (): string => fs.readFileSync(at('.ssh/authorized_keys'), 'utf8')
    const client = (name: string, args: readonly string[], input = '') =>
      spawnSync(at(`client/${name}`), args, {encoding: 'utf8', input})

    function installGate(from = '127.0.0.0/8') {
      const {finishUpload, readArchive, runInContainer, startCompressedUpload} = NODE_OPERATIONS
      const scope = {vmids: '200', storages: 'nas'}
      const rules = gateRules([
        {text: 'archives', operations: [readArchive, startCompressedUpload, finishUpload], scope},
        {text: 'updates', operations: [runInContainer], scope, guestLines: ['unprivileged: 1']},
      ])
      const line = keyLine(key, NAMES.comment, [from], `perl ~/.ssh/${NAMES.folder}/gate.pl`)
      return accept({line, gate: {file: 'gate.pl', program: gateProgram(rules, home)}})
    }

    function run(command: NodeCommand, input = '') {
      const program = asRoot({host: '127.0.0.1', user: os.userInfo().username}, command)
      return new Programs({PATH: `${at('client')}:/usr/bin:/bin`}).within(60_000, (timed) =>
        timed.run(program, {input}),
      )
    }

    beforeEach(async () => {
      for (const name of ['host', 'user']) execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', at(name)])

      key = expectOk(parsePublicKey(fs.readFileSync(at('user.pub'), 'utf8').trim()))
      write('.ssh/authorized_keys', `${key} ${NAMES.comment}\n${OTHERS}`)
      write('bin/pct', '#!/bin/sh\nshift 3; printf "[%s]" "$@"\n')
      write('bin/pvesm', `#!/bin/sh\necho "${home}/dump/\${2##*/}"\n`)
      write('bin/sudo', '#!/bin/sh\nexec "$@"\n')
      write('lxc/200.conf', 'unprivileged: 1\n')
      port = await freePort()
      const options = `-F /dev/null -i ${at('user')} -oPort=${port} -oBatchMode=yes -oLogLevel=ERROR -oStrictHostKeyChecking=no -oUserKnownHostsFile=${at('known')}`
      for (const name of ['ssh', 'sftp']) write(`client/${name}`, `#!/bin/sh\nexec /usr/bin/${name} ${options} "$@"\n`)

      write(
        'config',
        `Port ${port}\nListenAddress 127.0.0.1\nKexAlgorithms curve25519-sha256\nHostKey ${at('host')}\nAuthorizedKeysFile ${at('.ssh/authorized_keys')}
StrictModes no\nUsePAM no\nPidFile none\nSubsystem sftp internal-sftp\nSetEnv HOME=${home} PATH=${at('bin')}:/usr/bin:/bin\n`,
      )
      if (process.getuid?.() === 0) fs.mkdirSync('/run/sshd', {recursive: true})

      server = spawn('/usr/sbin/sshd', ['-D', '-e', '-f', at('config')], {stdio: ['ignore', 'ignore', 'pipe']})
      await new Promise((resolve) => server.stderr!.on('data', resolve))
    })
    afterEach(() => server.kill())

    it('replaces an unrestricted line, passes arguments and data unchanged, and never overwrites a backup', async () => {
      await installGate()
      expect(keys()).to.match(/^ssh-ed25519 AAAA .*\n.* ann\nrestrict,from=.*\n$/)
      const words = ["it's", '', '$(id) é\n;']
      const printed = await run(nodeCommand('runInContainer', 200, ...words))
      expect(expectOk(printed)).to.equal(words.map((word) => `[${word}]`).join(''))
      const upload = async (text: string): Promise<boolean> =>
        (await run(nodeCommand('startCompressedUpload', ARCHIVE), text)).isOk() &&
        (await run(nodeCommand('finishUpload', ARCHIVE))).isOk()
      expect([await upload('backup'), await upload('forged')]).to.deep.equal([true, false])
      expect(expectOk(await run(nodeCommand('readArchive', ARCHIVE, 'zstd', 0)))).to.equal('backup')

      write('lxc/200.conf', 'arch: amd64\n\n[snapshot]\nunprivileged: 1\n')
      const refused = expectErr(await run(nodeCommand('runInContainer', 200, 'id')))
      expect(refused.kind).to.equal('permission')
      expect(refused.message).to.contain('homelab autopilot deploy')

      expect((await revokeKeyOn(host.target, NAMES, admin)).isOk()).to.equal(true)
      expect(keys()).to.equal(OTHERS)
      expect(fs.readdirSync(at('.ssh'))).to.deep.equal(['authorized_keys'])
    })

    it('refuses shell syntax, a shell, SFTP, forwarding, other addresses, and everything if its file is missing', async () => {
      await installGate()
      for (const end of ['; id', ' && id', '\nid', ' $(id)', ' >file']) {
        expect(client('ssh', [login, `pct exec 200 -- true${end}`]).status, end).to.equal(GATE_REFUSAL.exitCode)
      }

      expect(client('ssh', ['-T', login], 'id').status).to.equal(GATE_REFUSAL.exitCode)
      expect(client('sftp', ['-b', '-', login], 'ls').status).not.to.equal(0)
      expect(client('ssh', ['-W', `127.0.0.1:${port}`, login]).stderr).to.contain('forwarding failed')
      fs.rmSync(at('.ssh/homelab-gate'), {recursive: true})
      expect(client('ssh', [login, 'pct exec 200 -- id'])).to.include({status: 2, stdout: ''})
      await installGate('192.0.2.0/24')
      expect(client('ssh', [login, 'pct exec 200 -- id']).stderr).to.contain('Permission denied')
    })

    it('renews an SFTP line without its source addresses, except on a node', async () => {
      const limited = keyLine(key, NAMES.comment, ['192.0.2.0/24'], 'internal-sftp')
      const offsite = {line: keyLine(key, NAMES.comment, 'anywhere', 'internal-sftp'), lineBesideGate: limited}
      expect((await accept({line: limited})).login.config).to.contain('\n  BatchMode yes\n')
      expect(client('sftp', ['-b', '-', login]).stderr).to.contain('Permission denied')
      await accept(offsite)
      expect(client('sftp', ['-b', '-', login]).status).to.equal(0)
      await installGate()
      await accept(offsite)
      expect(keys()).to.equal(`${OTHERS}${limited}\n`)
    })

    it('tells an account without a shell from a locked account and a refused login', async () => {
      const owner = {
        settingsOf: admin.settingsOf,
        run(target: SshTarget, options: SshRun) {
          const {status, stderr, stdout} = client('ssh', compact([...sshArguments(target, options), options.line]))
          return okAsync({exitCode: status, stdout: Buffer.from(stdout), stderr: Buffer.from(stderr)})
        },
      } as unknown as Ssh
      const authorizeWith = (options: string) => {
        write('.ssh/authorized_keys', `${options} ${key}\n`)
        return authorizeKeyOn(host, host.target, NAMES, {line: 'unused'}, owner)
      }

      expect(expectOk(await authorizeWith('command="internal-sftp"')).hasShell).to.equal(false)
      expect(expectOk(await authorizeWith('command="/usr/lib/openssh/sftp-server"')).hasShell).to.equal(false)
      expect(expectOk(await revokeKeyOn(host.target, NAMES, owner)).hasShell).to.equal(false)
      expect(expectErr(await authorizeWith('command="false"')).kind).to.equal('unreachable')
      expect(expectErr(await authorizeWith('from="192.0.2.1"')).message).to.contain('Permission denied')
    })

    it("takes a server's host key from hashed entries in any of the owner's known_hosts files", async () => {
      write('my hosts', `[box]:23 ${key}\nother ssh-ed25519 ${key.split(' ')[1]}\n`)
      execFileSync('ssh-keygen', ['-H', '-f', at('my hosts')], {stdio: 'ignore'})
      const find = async (name: string, more = '') => {
        const settings = `userknownhostsfile ~/missing ${at('my hosts')}\n${more}`
        return expectOk(await trustedHostKeys({host: name, port: 23}, settings, new Programs(process.env)))
      }

      expect(await find('box')).to.deep.equal([`[box]:23 ${key}`])
      expect(await find('unknown')).to.deep.equal([])
      expect(await find('unknown', 'hostkeyalias other')).to.deep.equal([`[unknown]:23 ${key}`])
    })

    it('allows only SFTP on the server of a repository', async () => {
      await accept({line: keyLine(key, NAMES.comment, ['127.0.0.1'], 'internal-sftp')})
      expect(client('sftp', ['-b', '-', login], `ls ${home}`).stdout).to.contain('host.pub')
      expect(client('ssh', [login, 'id']).stdout).not.to.contain('uid=')
    })
  })
})
