import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {splitCommand} from '../../../src/domain/text/split-command.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {answer} from '../../helpers/cli/transcript.js'
import {useHomelab} from '../../helpers/fixture.js'

const PASSWORD = 'demo-root-password'

describe('the tickets on disk', () => {
  let folder: ConfigFolder
  const homelab = useHomelab({
    shared: true,
    loggedIn: false,
    defaults: () => ({configDir: folder.path, stdin: `${PASSWORD}\n`}),
  })
  beforeEach(async () => {
    folder = new ConfigFolder()
    await homelab.cluster.simulator.reset()
  })
  afterEach(() => folder.remove())

  const filesWithTickets = () =>
    fs
      .readdirSync(folder.path, {recursive: true, encoding: 'utf8'})
      .map((name) => path.join(folder.path, name))
      .filter((file) => fs.statSync(file).isFile() && fs.readFileSync(file, 'utf8').includes('PVE:root@pam:'))
  const login = (name: string, flags: string) => {
    const {fingerprint, url} = homelab.cluster.simulator
    return `auth login ${url} --name ${name} --fingerprint ${fingerprint} --user root@pam ${flags}`
  }

  const typePassword = (line: string) =>
    answer(homelab.cluster, splitCommand(line)!, {configDir: folder.path}, [PASSWORD])

  it('a login that creates a token saves no ticket', async () => {
    expect((await typePassword(login('typed', '--role PVEAuditor'))).exitCode).to.equal(0)
    await homelab.run(login('piped', '--secret-stdin --token-name piped'))
    expect(filesWithTickets()).to.deep.equal([])
  })

  it('a login that stores the password saves no ticket', async () => {
    await homelab.run(login('lab', '--secret-stdin --no-create-token'))
    expect(filesWithTickets()).to.deep.equal([])
  })

  it('a login that fails after the password was accepted saves no ticket', async () => {
    const {exitCode, stderr} = await typePassword(login('lab', '--role NoSuchRole'))
    expect(exitCode).not.to.equal(0)
    expect(stderr).to.include('NoSuchRole')
    expect(filesWithTickets()).to.deep.equal([])
  })

  const endings: Record<string, () => string> = {
    'logging out': () => 'auth logout lab',
    'removing the context': () => 'context remove lab --yes',
    'replacing the context': () => 'context add lab --endpoint https://127.0.0.1:1 --replace',
    'logging in with a token': () => login('lab', '--secret-stdin --create-token'),
  }
  for (const [ending, line] of Object.entries(endings)) {
    it(`${ending} deletes the ticket of that context only`, async () => {
      for (const name of ['lab', 'lab-2']) await typePassword(login(name, '--no-create-token'))

      expect(filesWithTickets()).to.have.length(2)
      await homelab.run(line())
      expect(filesWithTickets()).to.have.length(1)
      await homelab.run('context test lab-2 --no-input')
    })
  }
})
