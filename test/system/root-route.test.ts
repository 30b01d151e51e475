import {expect} from 'chai'
import {execFileSync, spawn, spawnSync, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {setupCommand} from '../../src/domain/create/setup-script.js'
import {nodeCommand} from '../../src/domain/shell/node-commands.js'
import {shellLine} from '../../src/domain/text/shell-words.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'
import {ALLOW_SSH} from '../helpers/network/fake-ssh.js'
import {freePort} from '../helpers/network/free-port.js'

describe('root-only options, snippets and setup scripts through a real SSH server', () => {
  let home: string
  let cluster: TestCluster
  let server: ChildProcess
  const at = (name: string) => path.join(home, name)
  const read = (name: string) => fs.readFileSync(at(name), 'utf8')
  const program = (name: string, text: string) => fs.writeFileSync(at(name), `#!/bin/sh\n${text}\n`, {mode: 0o755})
  async function run(exitCode: number, ...words: string[]) {
    const env = {...ALLOW_SSH, PATH: `${at('client')}:/usr/bin:/bin`}
    const outcome = await cluster.run(['proxmox', ...words], {cwd: home, env})
    expect(outcome.exitCode, outcome.stdout + outcome.stderr).to.equal(exitCode)
    expect(fs.existsSync(at('attacked'))).to.equal(false)
    return outcome
  }

  beforeEach(async () => {
    cluster = await startCluster({pveVersion: '9.3', fixture: 'home'})
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-root-'))
    for (const name of ['bin', 'client', 'snippets']) fs.mkdirSync(at(name))
    for (const name of ['host', 'user']) execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', at(name)])
    const port = await freePort()
    program('bin/whoami', 'echo root')
    program('bin/hostname', 'echo pve')
    program('bin/attack', `touch ${at('attacked')}`)
    program('bin/pvesm', `echo "${home}/\${2#*:}"`)
    for (const tool of ['qm', 'pct']) program(`bin/${tool}`, `printf '%s\\0' "$@" >${at('words')}`)
    program(
      'client/ssh',
      `exec /usr/bin/ssh -F /dev/null -i ${at('user')} -l ${os.userInfo().username} -oHostName=127.0.0.1 -oPort=${port} -oStrictHostKeyChecking=no -oUserKnownHostsFile=${at('known')} "$@"`,
    )
    fs.writeFileSync(
      at('config'),
      `Port ${port}\nListenAddress 127.0.0.1\nKexAlgorithms curve25519-sha256\nHostKey ${at('host')}\nAuthorizedKeysFile ${at('user.pub')}
StrictModes no\nUsePAM no\nPidFile none\nSetEnv HOME=${home} PATH=${at('bin')}:/usr/bin:/bin\n`,
    )
    if (process.getuid?.() === 0) fs.mkdirSync('/run/sshd', {recursive: true})
    server = spawn('/usr/sbin/sshd', ['-D', '-e', '-f', at('config')], {stdio: ['ignore', 'ignore', 'pipe']})
    await once(server.stderr!, 'data')
  })
  afterEach(async () => {
    server.kill()
    await cluster.stop()
    fs.rmSync(home, {recursive: true, force: true})
  })

  it('passes a hostile value as one argument', async () => {
    const value = `--skiplock '; attack; ' "$(attack)" \`attack\` | attack & * ~ é \\`
    await run(0, 'vm', 'create', 'new', '--empty', '--vmid', '700', '--set', `args=${value}`)
    expect(read('words').split('\0')).to.deep.equal(['set', '700', '--args', value, ''])
    await run(0, 'lxc', 'set', 'pihole', `dev0=${value}`)
    expect(read('words').split('\0').slice(2, 5)).to.deep.equal(['--dev0', value, '--digest'])
    await run(2, 'vm', 'set', 'new', 'args=x\nattack')
    await run(8, 'lxc', 'disk', 'add', 'pihole', '/;attack;$(attack)', '--mount', '/srv')
  })

  describe('lxc create --user-data', () => {
    const create = (exitCode: number) =>
      run(exitCode, 'lxc', 'create', 'new', 'debian-12', '--user-data', at('setup'), '--if-not-exists')

    beforeEach(() => {
      fs.mkdirSync(at('tmp'))
      program('bin/pct', `cd ${home}; echo "$@" >>words; shift 3; PLACE=container TMPDIR=${at('tmp')} exec "$@"`)
    })

    it('runs a large script unchanged and once, without leaving a file', async () => {
      const text = `'a' "$(attack)" \`attack\` \\ é hunter2\n`.repeat(30_000)
      expect(text.length).to.be.above(2 ** 20)
      program('setup', `cat >input\ncat >text <<'END'\n${text}END\ncat "$0" >copy\nls tmp >files\necho "$PLACE" >>runs`)
      await create(0)
      await create(0)
      expect(read('runs')).to.equal('container\n')
      expect(read('text')).to.equal(text)
      expect(read('copy')).to.equal(read('setup'))
      expect(read('input') + read('files')).to.equal('')
      expect(read('words')).not.to.contain('hunter2')
    })

    it('masks the output of a failed script, and does not repeat it', async () => {
      program('setup', 'echo ran >>runs\nKEY=hunter2\nseq 9000\nls "$KEY"\nexit 255')
      expect((await create(10)).stderr)
        .to.contain('No such file')
        .and.not.contain('hunter2')
      expect((await create(6)).stderr).to.contain('its script failed')
      expect(read('runs')).to.equal('ran\n')
    })

    it('does not repeat a script after a lost connection', async () => {
      program('setup', 'true')
      program('bin/pct', 'exit 255')
      await create(3)
      await create(6)
    })

    it('does not run a truncated script', () => {
      const input = '#!/bin/sh\nattack\n'
      const command = shellLine(setupCommand(input.length + 1))
      expect(spawnSync(at('client/ssh'), ['127.0.0.1', command], {input}).status).to.equal(1)
      expect(fs.existsSync(at('attacked'))).to.equal(false)
    })

    it('creates nothing without SSH, or for a cloud-config file', async () => {
      fs.writeFileSync(at('setup'), '#cloud-config\npackages: [git]\n')
      await create(2)
      program('setup', 'true')
      program('client/ssh', 'exit 255')
      await create(8)
      expect((await run(0, 'lxc', 'list', '-o', 'name')).stdout).not.to.contain('new')
    })
  })

  it('keeps a snippet in its folder', async () => {
    await run(0, 'storage', 'set', 'local', '--content', 'snippets')
    program('$(attack)', 'attack')
    const upload = ['snippet', 'upload', '$(attack)', '--storage', 'local', '--force']
    await run(2, ...upload)
    for (const name of ['../attacked', 'a/../../attacked', '..', '-rf', 'a;attack', 'a\nattack'])
      await run(2, ...upload, `--name=${name}`)
    fs.symlinkSync(at('attacked'), at('snippets/hook.sh'))
    await run(0, ...upload, '--name', 'hook.sh')

    const command = shellLine(nodeCommand('writeSnippet', 'local:snippets/hook.sh', '600', '0'.repeat(64)))
    expect(spawnSync(at('client/ssh'), ['127.0.0.1', command], {input: 'cut off'}).status).to.equal(1)
    expect(fs.readdirSync(at('snippets'))).to.deep.equal(['hook.sh'])
    expect(read('snippets/hook.sh')).to.equal(read('$(attack)'))
    expect(fs.lstatSync(at('snippets/hook.sh')).mode & 0o777).to.equal(0o700)
  })
})
