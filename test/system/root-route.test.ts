import {spawnSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {setTimeout} from 'node:timers/promises'
import {expect} from 'chai'
import {SCRIPT_EXIT_FILE, setupCommand} from '../../src/domain/create/setup-script.js'
import {nodeCommand} from '../../src/domain/shell/node-commands.js'
import {containerLine} from '../../src/domain/shell/ssh-command.js'
import {shellLine} from '../../src/domain/text/shell-words.js'
import {HOMELAB} from '../helpers/cli/program.js'
import {ALLOW_SSH} from '../helpers/network/fake-ssh.js'
import {startNodeSshd, type NodeSshd} from '../helpers/network/node-sshd.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'
import {PtySession} from '../helpers/terminal/pty.js'

describe('root-only options, snippets and setup scripts through a real SSH server', () => {
  let home: string
  let cluster: TestCluster
  let server: NodeSshd
  const at = (name: string) => path.join(home, name)
  const read = (name: string) => fs.readFileSync(at(name), 'utf8')
  const program = (name: string, text: string) => server.program(name, text)
  async function run(exitCode: number, ...words: string[]) {
    const env = {...ALLOW_SSH, PATH: `${at('client')}:/usr/bin:/bin`}
    const outcome = await cluster.run(['proxmox', ...words], {cwd: home, env})
    expect(outcome.exitCode, outcome.stdout + outcome.stderr).to.equal(exitCode)
    expect(fs.existsSync(at('attacked'))).to.equal(false)
    return outcome
  }

  beforeEach(async () => {
    cluster = await startCluster({pveVersion: '9.3', fixture: 'home'})
    server = await startNodeSshd('pve')
    home = server.home
    fs.mkdirSync(at('snippets'))
    program('bin/attack', `touch ${at('attacked')}`)
    for (const tool of ['qm', 'pct']) program(`bin/${tool}`, `printf '%s\\0' "$@" >${at('words')}`)
  })
  afterEach(async () => {
    server.stop()
    await cluster.stop()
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

  describe('lxc exec', () => {
    it('replaces the PATH, terminal type and locale of pct', async () => {
      program('bin/pct', 'shift 3; PATH=/usr/bin:/bin TERM=unknown LC_ALL=xx_XX LC_TIME=xx_XX exec "$@"')
      const script = 'clear >/dev/null && locale >/dev/null && echo "$PATH"'
      const {stderr, stdout} = await run(0, 'lxc', 'exec', 'pihole', '--shell', '--', script)
      expect(stdout).to.contain('/usr/local/bin:')
      expect(stderr).not.to.contain('locale')
    })

    for (const missing of ['nothing', '*/env | */sh']) {
      it(`runs a command once, with its input, in a container that lacks ${missing}`, async () => {
        program('bin/pct', `shift 3; case $1 in ${missing}) echo 'Failed to exec' >&2; exit 127;; esac; exec "$@"`)
        program('app', `cat >>${at('runs')}; echo ran >>${at('runs')}; exit 127`)
        const env = {...ALLOW_SSH, PATH: `${at('client')}:/usr/bin:/bin`}
        const end = await cluster.run(['proxmox', 'lxc', 'exec', 'pihole', '--', at('app')], {env, stdin: 'input '})
        expect(end).to.include({exitCode: 127, stdout: ''})
        expect(end.stderr).not.to.contain('Failed to exec')
        expect(read('runs')).to.equal('input ran\n')
      })
    }
  })

  for (const shell of ['dash', 'busybox ash']) {
    describe(`lxc create --user-data with ${shell}`, () => {
      const create = (exitCode: number) =>
        run(exitCode, 'lxc', 'create', 'new', 'debian-12', '--user-data', at('setup'), '--if-not-exists')
      const LOG = 'log/homelab-user-data.log'
      const EXIT_FILE = `log/${path.basename(SCRIPT_EXIT_FILE)}`

      /** The container's /var/log is a folder of the test. The script can end its SSH session with `kill $SESSION`. */
      function installPct(): void {
        program(
          'bin/pct',
          `cd ${home}; echo "$@" >>words; shift 3
SESSION=$$; until grep -q ^sshd /proc/$SESSION/comm; do SESSION=$(cut -d' ' -f4 /proc/$SESSION/stat); done
for word do shift; set -- "$@" "$(printf %s "$word" | sed 's|/var/log/|${at('log')}/|g')"; done
[ "$1" != /bin/sh ] || { shift; set -- ${shell} "$@"; }
SESSION=$SESSION PLACE=container TMPDIR=${at('tmp')} exec "$@"`,
        )
      }

      beforeEach(() => {
        fs.mkdirSync(at('tmp'))
        installPct()
      })

      it('keeps the output and the exit code in private files, and does not wait for a daemon', async () => {
        const daemon = `(while [ -d ${home} ]; do sleep 0.1; done) &`
        program('setup', `echo "$DEBIAN_FRONTEND"\necho second >/dev/stderr\n${daemon}\ntouch public`)
        expect((await create(0)).stderr).to.contain('-- cat /var/log/homelab-user-data.log')
        expect(read(LOG)).to.equal('noninteractive\nsecond\n')
        expect(read(EXIT_FILE)).to.match(/^0 /)
        const modes = [LOG, EXIT_FILE, 'public'].map((name) => fs.statSync(at(name)).mode & 0o044)
        expect(modes).to.deep.equal([0, 0, 0o044])
      })

      it('shows the latest line on a terminal while the script runs', async () => {
        program('setup', 'echo unpacking\nuntil [ -e continue ]; do sleep 0.1; done')
        const env = {...cluster.env, ...ALLOW_SSH, HOME: home, HOMELAB_CONFIG_DIR: home, TERM: 'xterm'}
        const line = `${HOMELAB} proxmox lxc create new debian-12 --user-data ${at('setup')}; echo "EXIT=$?"`
        const terminal = new PtySession(line, {...env, PATH: `${at('client')}:/usr/bin:/bin`})
        try {
          await terminal.sees('): unpacking')
          fs.writeFileSync(at('continue'), '')
          await terminal.sees('EXIT=0')
        } finally {
          await terminal.end()
        }
      })

      it('names a missing program', async () => {
        program('setup', 'fetchit --version')
        expect((await create(10)).stderr).to.match(/exit code 127: [^;]*: fetchit: not found\n/)
      })

      for (const [scriptExitCode, exitCode] of [
        [0, 0],
        [7, 10],
      ] as const) {
        it(`goes by exit code ${scriptExitCode} after a lost connection`, async () => {
          const pause = 'until [ -e continue ]; do echo waiting; sleep 0.1; done'
          program('setup', `echo ran >>runs\nkill $SESSION\n${pause}\necho end\nexit ${scriptExitCode}`)
          expect((await create(3)).stderr)
            .to.contain('-- cat /var/log/')
            .and.contain('--if-not-exists')
          expect((await create(6)).stderr).to.contain('still running')
          fs.writeFileSync(at('continue'), '')
          while (!fs.existsSync(at(EXIT_FILE))) await setTimeout(10)
          await create(exitCode)
          expect(read('runs')).to.equal('ran\n')
          expect(read(LOG)).to.match(/end\n$/)
        })
      }

      it('runs a large script unchanged and once, without leaving a file', async () => {
        const text = `'a' "$(bin/attack)" \`bin/attack\` \\ é hunter2\n`.repeat(30_000)
        expect(text.length).to.be.above(2 ** 20)
        program(
          'setup',
          `cat >input\ncat >text <<'END'\n${text}END\ncat "$0" >copy\nls tmp >files\necho "$PLACE" >>runs`,
        )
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

      it('does not trust an exit code from the template', async () => {
        program('setup', 'true')
        program('bin/pct', 'exit 255')
        await create(3)
        installPct()
        fs.mkdirSync(at('log'))
        fs.writeFileSync(at(EXIT_FILE), '0 9000-1\n')
        await create(6)
      })

      it('does not run a truncated script', () => {
        const input = `#!/bin/sh\n${at('bin/attack')}\n`
        const command = containerLine(200, setupCommand(input.length + 1, 'id'))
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
  }

  it('keeps a snippet in its folder', async () => {
    await run(0, 'storage', 'set', 'local', '--content', 'snippets')
    program('$(attack)', 'attack')
    const upload = ['snippet', 'upload', '$(attack)', '--storage', 'local', '--force']
    await run(2, ...upload)
    for (const name of ['../attacked', 'a/../../attacked', '..', '-rf', 'a;attack', 'a\nattack']) {
      await run(2, ...upload, `--name=${name}`)
    }

    fs.symlinkSync(at('attacked'), at('snippets/hook.sh'))
    await run(0, ...upload, '--name', 'hook.sh')

    const command = shellLine(nodeCommand('writeSnippet', 'local:snippets/hook.sh', '600', '0'.repeat(64)))
    expect(spawnSync(at('client/ssh'), ['127.0.0.1', command], {input: 'cut off'}).status).to.equal(1)
    expect(fs.readdirSync(at('snippets'))).to.deep.equal(['hook.sh'])
    expect(read('snippets/hook.sh')).to.equal(read('$(attack)'))
    expect(fs.lstatSync(at('snippets/hook.sh')).mode & 0o777).to.equal(0o700)
  })
})
