import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {parse} from 'yaml'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand} from '../../helpers/cli/run-command.js'

describe('the backend that autopilot init writes', () => {
  let folder: ConfigFolder
  const at = (name: string): string => path.join(folder.path, name)
  const program = (name: string, script = ''): void =>
    fs.writeFileSync(at(`bin/${name}`), `#!/bin/sh\n${script}\n`, {mode: 0o755})

  beforeEach(() => {
    folder = new ConfigFolder()
    fs.mkdirSync(at('bin'))
    program('tar', 'echo "tar (GNU tar) 1.35"')
    program('sudo', 'exec "$@"')
    program('apt-get', `[ "$1" = update ] && exit 100; /bin/cp ${at('bin/sudo')} ${at('bin/restic')}`)
  })
  afterEach(() => folder.remove())

  async function init(...flags: readonly string[]) {
    const {exitCode, stderr} = await runCommand(['autopilot', 'init', '--yes', '--root', at('backups'), ...flags], {
      configDir: folder.path,
      env: {PATH: at('bin')},
    })
    expect(exitCode, stderr).to.equal(0)
    return {stderr, backend: /backend: (\w+)/.exec(fs.readFileSync(at('homelab-autopilot.yaml'), 'utf8'))?.[1]}
  }

  it('init chooses restic if it is installed', async () => {
    program('restic')
    expect((await init()).backend).to.equal('restic')
  })

  it('init --encrypt keeps the password away from the backups, and --replace keeps using it', async () => {
    program('restic')
    const passwordFile = (): string => parse(folder.read('homelab-autopilot.yaml')).backup.repository_password_file
    await init('--encrypt')
    expect(passwordFile()).to.equal(at('secrets/autopilot-backups'))
    await init('--replace')
    expect(passwordFile()).to.equal(at('secrets/autopilot-backups'))
  })

  it('a recovery kit printed before the first service is added contains the copy password and the signing key', async () => {
    program('restic')
    await init('--copy-to', 'rest:http://127.0.0.1:9/', '--skip-test')
    const kit = await runCommand(['autopilot', 'recovery-kit', '--yes', '--json'], {configDir: folder.path})
    const {files} = kit.json()
    for (const file of ['secrets/backup-key', 'secrets/autopilot-copies']) {
      expect(files[0].text).to.contain(fs.readFileSync(at(file), 'utf8').trim())
    }

    expect(JSON.stringify(files)).not.to.contain('RESTIC_PACK_SIZE')
  })

  it('init --replace keeps the password of a repository that the old config file uses', async () => {
    program('restic')
    async function passwordFor(url: string): Promise<string> {
      await init('--replace', '--copy-to', url, '--skip-test')
      const [, file] = /repository_password_file: "?([^\s",}]+)/.exec(folder.read('homelab-autopilot.yaml'))!
      return fs.readFileSync(file!, 'utf8')
    }

    const first = await passwordFor('rest:http://127.0.0.1:9/a')
    expect(await passwordFor('rest:http://127.0.0.1:9/a')).to.equal(first)
    expect(await passwordFor('rest:http://127.0.0.1:9/b')).not.to.equal(first)
  })

  it('init chooses the files backend without restic, which --yes does not install', async () => {
    const {backend, stderr} = await init()
    expect(backend).to.equal('files')
    expect(stderr).to.contain('each backup of files is a full archive').and.not.to.contain('password')
    expect(fs.existsSync(at('bin/restic'))).to.equal(false)
  })

  it('init chooses restic after --install-restic, and the files backend if the installation fails', async () => {
    expect((await init('--install-restic')).backend).to.equal('restic')
    fs.rmSync(at('bin/restic'))
    program('apt-get', 'echo no network >&2; exit 100')
    const {backend, stderr} = await init('--install-restic', '--replace')
    expect(backend).to.equal('files')
    expect(stderr).to.match(/cannot install restic: .*no network/)
  })

  it('init uses the backend from --backend', async () => {
    expect((await init('--backend', 'restic')).stderr).to.contain('backups of files will fail')
    program('restic')
    expect((await init('--backend', 'files', '--replace')).backend).to.equal('files')
  })

  it('init chooses the files backend if the folder already has archives, so that they stay restorable', async () => {
    program('restic')
    fs.mkdirSync(at('backups/photos'), {recursive: true})
    fs.writeFileSync(at('backups/photos/2026-01-31T03-30-00Z-run.json'), '{}')
    expect((await init()).backend).to.equal('files')
  })
})
