import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand} from '../../helpers/cli/run-command.js'
import {answer} from '../../helpers/cli/transcript.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const PASSWORD = 'demo-root-password'

describe('the tickets on disk', () => {
  let cluster: TestCluster
  let folder: ConfigFolder
  before(async () => {
    cluster = await startCluster()
  })
  after(() => cluster.stop())
  beforeEach(async () => {
    folder = new ConfigFolder()
    await cluster.simulator.reset()
  })
  afterEach(() => folder.remove())

  const filesWithTickets = () =>
    fs
      .readdirSync(folder.path, {recursive: true, encoding: 'utf8'})
      .map((name) => path.join(folder.path, name))
      .filter((file) => fs.statSync(file).isFile() && fs.readFileSync(file, 'utf8').includes('PVE:root@pam:'))
  const run = (argv: string[]) => runCommand(argv, {configDir: folder.path, stdin: `${PASSWORD}\n`})
  const login = (name: string, ...flags: string[]) => {
    const {fingerprint, url} = cluster.simulator
    return ['auth', 'login', url, '--name', name, '--fingerprint', fingerprint, '--user', 'root@pam', ...flags]
  }

  const typePassword = (argv: string[]) => answer(cluster, argv, {configDir: folder.path}, [PASSWORD])

  it('a login that creates a token saves no ticket', async () => {
    expect((await typePassword(login('typed', '--role', 'PVEAuditor'))).exitCode).to.equal(0)
    expect((await run(login('piped', '--secret-stdin', '--token-name', 'piped'))).exitCode).to.equal(0)
    expect(filesWithTickets()).to.deep.equal([])
  })

  it('a login that stores the password saves no ticket', async () => {
    expect((await run(login('lab', '--secret-stdin', '--no-create-token'))).exitCode).to.equal(0)
    expect(filesWithTickets()).to.deep.equal([])
  })

  it('a login that fails after the password was accepted saves no ticket', async () => {
    const {exitCode, stderr} = await typePassword(login('lab', '--role', 'NoSuchRole'))
    expect(exitCode).not.to.equal(0)
    expect(stderr).to.include('NoSuchRole')
    expect(filesWithTickets()).to.deep.equal([])
  })

  const endings: Record<string, () => string[]> = {
    'logging out': () => ['auth', 'logout', 'lab'],
    'removing the context': () => ['context', 'remove', 'lab', '--yes'],
    'replacing the context': () => ['context', 'add', 'lab', '--endpoint', 'https://127.0.0.1:1', '--replace'],
    'logging in with a token': () => login('lab', '--secret-stdin', '--create-token'),
  }
  for (const [ending, argv] of Object.entries(endings)) {
    it(`${ending} deletes the ticket of that context only`, async () => {
      for (const name of ['lab', 'lab-2']) await typePassword(login(name, '--no-create-token'))

      expect(filesWithTickets()).to.have.length(2)
      const {exitCode, stderr} = await run(argv())
      expect(exitCode, stderr).to.equal(0)
      expect(filesWithTickets()).to.have.length(1)
      expect((await run(['context', 'test', 'lab-2', '--no-input'])).exitCode).to.equal(0)
    })
  }
})
