import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {initQuickRepository} from '../helpers/backup/quick-key.js'
import {runCommand} from '../helpers/cli/run-command.js'
import {CutLine} from '../helpers/network/cut-line.js'
import {startNodeSshd, type NodeSshd} from '../helpers/network/node-sshd.js'

const PASSWORD = 'correct horse battery'
const PHOTO_COUNT = 40
/** Five packs. Two are read back at a time, so at least one is complete after 70 %. */
const LIBRARY_BYTES = 20_000_000

describe('an off-site copy over an SFTP connection that gets cut', () => {
  let sshd: NodeSshd
  let line: CutLine
  const photos = new Map<string, Buffer>()
  const at = (name: string): string => path.join(sshd.home, name)

  function write(name: string, contents: Buffer | string): void {
    fs.mkdirSync(path.dirname(at(name)), {recursive: true})
    fs.writeFileSync(at(name), contents, {mode: 0o600})
  }

  function configure(copies: readonly object[]): void {
    const backup = {backend: 'restic', repository: at('old/main'), repository_password: PASSWORD, copies}
    const services = [{name: 'photos', type: 'generic', backup_paths: [at('photos')]}]
    write('old/homelab-autopilot.yaml', JSON.stringify({backup, services}))
  }

  function run(command: string, machine = 'old') {
    const env = {...sshd.env, PATH: `${at('client')}:${process.env['PATH']}`, HOME: at(machine)}
    return runCommand(['autopilot', ...command.split(' ')], {configDir: at(machine), cwd: sshd.home, env})
  }

  async function expectExit(code: number, command: string, machine?: string): Promise<void> {
    const {exitCode, stderr, stdout} = await run(command, machine)
    expect(exitCode, `${command}\n${stdout}${stderr}`).to.equal(code)
  }

  async function copyUntil(cutWhen: () => boolean): Promise<void> {
    line.connect({cutWhen, staysDown: true})
    const {exitCode, stderr, stdout} = await run('backup copy')
    expect(line.wasCut, stdout + stderr).to.equal(true)
    expect(exitCode).not.to.equal(0)
    line.connect()
  }

  before(async () => {
    sshd = await startNodeSshd('box')
    line = new CutLine(sshd.port)
    const settings = [
      'HostName 127.0.0.1',
      `Port ${await line.listen()}`,
      `IdentityFile ${at('user')}`,
      `UserKnownHostsFile ${at('known')}`,
      'StrictHostKeyChecking accept-new',
      'LogLevel error',
    ]
    write('ssh_config', settings.join('\n'))
    sshd.program('client/ssh', `exec /usr/bin/ssh -F ${at('ssh_config')} "$@"`)

    for (let index = 0; index < PHOTO_COUNT; index++) {
      photos.set(`photos/${index % 5}/${index}.jpg`, randomBytes(LIBRARY_BYTES / PHOTO_COUNT))
    }

    for (const [name, data] of photos) write(name, data)

    for (const name of ['old/main', 'box']) initQuickRepository(at(name), PASSWORD)

    configure([])
    await expectExit(0, 'backup run')
    write('old/cloud.env', 'RESTIC_PACK_SIZE=4\n')
    const repository = `sftp:${os.userInfo().username}@box.example.org:${at('box')}`
    configure([{name: 'cloud', repository, repository_password: PASSWORD, environment_file: at('old/cloud.env')}])
  })
  after(() => {
    line.stop()
    sshd.stop()
  })

  it('status says ok only once the kit brings everything back, after a cut in each phase', async function () {
    this.timeout(600_000)
    // The first index file is that of the bundle, whose snapshot does not exist yet.
    await copyUntil(() => fs.readdirSync(at('box/index')).length > 0)
    await expectExit(10, 'status')

    await copyUntil(() => line.bytes.up > LIBRARY_BYTES / 2)
    await expectExit(10, 'status')
    await expectExit(0, 'backup verify _cluster --from cloud')

    // Status finishes the read-back of a copy this small.
    await copyUntil(() => line.bytes.down > LIBRARY_BYTES * 0.7)
    await expectExit(0, 'status')
    expect(line.bytes.down).to.be.within(LIBRARY_BYTES * 0.3, LIBRARY_BYTES * 0.95)

    await expectExit(0, 'recovery-kit --yes --destination cloud --to kit.yaml')
    for (const name of ['old', 'photos']) fs.rmSync(at(name), {recursive: true})

    line.connect({cutWhen: () => line.bytes.down > LIBRARY_BYTES * 0.7})
    await expectExit(0, 'recover --kit kit.yaml --yes', 'new')
    expect(line.wasCut).to.equal(true)
    for (const [name, data] of photos) expect(fs.readFileSync(at(name)).equals(data), name).to.equal(true)
  })
})
