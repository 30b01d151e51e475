import http from 'node:http'
import type {AddressInfo} from 'node:net'
import path from 'node:path'
import {expect} from 'chai'
import {okAsync, ResultAsync, type Result} from 'neverthrow'
import sinon from 'sinon'
import {pluginOf} from '../../../src/autopilot/config/plugins.js'
import type {FileSet} from '../../../src/autopilot/core/drivers/payload.js'
import {GuestPrograms} from '../../../src/autopilot/core/programs/guest-programs.js'
import {runPlugin} from '../../../src/autopilot/core/programs/plugin.js'
import {Programs} from '../../../src/autopilot/core/programs/program.js'
import {sortedListing} from '../../../src/autopilot/destinations/restic/mirror/changes.js'
import {Shell} from '../../../src/autopilot/platforms/databases/shell.js'
import {portableConfig} from '../../../src/autopilot/restore/bundle/portable-config.js'
import {findNewerTags} from '../../../src/autopilot/updates/tags/lookup.js'
import {textFetcher} from '../../../src/cli/process/fetch-text.js'
import {guardProjectFile} from '../../../src/config/file-guard.js'
import {LIMITS} from '../../../src/domain/limits.js'
import {nodeCommand} from '../../../src/domain/shell/node-commands.js'
import {withSavedLog, type SetupScript} from '../../../src/services/create/setup-script.js'
import {DEFAULTS} from '../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../helpers/autopilot/stub-autopilot.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {thisMachine} from '../../helpers/guests/guest-system.js'
import {fakeSsh} from '../../helpers/network/fake-ssh.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {StubPve} from '../../helpers/proxmox/stub-pve.js'
import {StandInRegistry} from '../../unit/autopilot/updates/tags/stand-in.js'

type Limit = keyof typeof LIMITS
/** Tries input of a size, and returns the message of its refusal. */
type Attempt = (size: number) => PromiseLike<string | undefined> | string | undefined

const refusalOf = (result: Result<unknown, {readonly message: string}>): string | undefined =>
  result.isErr() ? result.error.message : undefined

/** Prints `{}`, filled up with spaces. */
const print = (bytes: number): string => `printf '{}%${bytes - 2}s' ''`

describe('input at each limit, and one more', () => {
  let folder: ConfigFolder
  const programs = new Programs(process.env)
  beforeEach(() => void (folder = new ConfigFolder()))
  afterEach(() => {
    sinon.restore()
    folder.remove()
  })

  async function expectEdge(limit: Limit, refusal: string, attempt: Attempt): Promise<void> {
    expect(await attempt(LIMITS[limit])).to.equal(undefined)
    expect(await attempt(LIMITS[limit] + 1)).to.contain(refusal)
  }

  /** For limits whose real value would take minutes or gigabytes to reach. */
  const lower = (limit: Limit, value: number) => sinon.stub(LIMITS, limit).value(value)

  it('a project file', () =>
    expectEdge(
      'projectFileBytes',
      '64 KiB',
      (size) => guardProjectFile(folder.write('a', '#'.repeat(size)))[0]?.message,
    ))

  it("a database's answer", () =>
    expectEdge('databaseScriptOutputBytes', '32 MiB', async (size) =>
      refusalOf(await new Shell(programs, undefined, undefined).run(print(size))),
    ))

  it("a plugin's answer", () =>
    expectEdge('pluginOutputBytes', '1 MiB', async (size) => {
      folder.write('plugins.d/one', `#!/bin/sh\n${print(size)}\n`, 0o755)
      const plugin = pluginOf({plugin: 'one', timeout: '5m'}, {file: folder.file, uid: process.getuid?.()})
      return refusalOf(await runPlugin(plugin, {action: 'check'}, programs))
    }))

  it('a plugin in a recovery bundle', () =>
    expectEdge('bundledPluginBytes', 'plugins.d/one', async (size) => {
      folder.write('plugins.d/one', '#'.repeat(size), 0o755)
      const file = folder.write('homelab-autopilot.yaml', 'services: []')
      const options = {signal: new AbortController().signal, withSecrets: true}
      return (await portableConfig({...DEFAULTS, file}, folder.environment(), options)).lacks[0]
    }))

  it('the output of a program on a node', () =>
    expectEdge('guestProgramOutputBytes', '4 MiB', async (size) => {
      folder.write('ssh', `#!/bin/sh\necho homelab:output; ${print(size)}\n`, 0o755)
      const inside = new GuestPrograms(new StubPve(), {
        programs: new Programs({PATH: `${folder.path}:${process.env['PATH']}`}),
        nodeRoute: () => okAsync({host: '127.0.0.1', user: 'root'} as never),
        waitOptions: () => ({deadline: 9}),
      })
      return refusalOf(await inside.onNode('pve1', nodeCommand('identify')))
    }))

  it('the list of files on another host', () => {
    lower('remoteListingBytes', 1000)
    return expectEdge('remoteListingBytes', 'too many files', async (size) => {
      // The path without its slash, the size and three separators add eight bytes.
      const file = {path: '/a', sizeBytes: 0, fingerprint: 'f'.repeat(size - 8)}
      const list = (add: (listed: typeof file) => void) =>
        ResultAsync.fromThrowable(
          async () => add(file),
          (error) => error as Error,
        )().map(() => [])
      return refusalOf(await sortedListing({list} as unknown as FileSet))
    })
  })

  it("the log of a container's setup script", async () => {
    lower('setupLogBytes', 10)
    const saved: string[] = []
    for (const log of ['0123456789', '_0123456789']) {
      const file = folder.write('log', log)
      const script: Pick<SetupScript, 'exec' | 'saveLog'> = {
        exec: (_, [command = '', ...args]) =>
          new Shell(programs, undefined, undefined)
            .run('"$@"', {args: [command, ...args.with(-1, file)]})
            .map((text) => ({exitCode: 0, stdout: Buffer.from(text), stderr: Buffer.alloc(0)})),
        saveLog: (_, bytes) => okAsync(String(saved.push(Buffer.from(bytes).toString()))),
      }
      await withSavedLog({} as never, script as SetupScript, {kind: 'check-failed', message: 'failed'})
    }

    expect(saved).to.deep.equal(['0123456789', '0123456789'])
  })

  describe('from a web server', () => {
    const server = http.createServer(({url = ''}, response) => response.end('ready'.padStart(Number(url.slice(1)))))
    const urlOf = (size: number): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}/${size}`
    before((done) => void server.listen(0, '127.0.0.1', done))
    after(() => void server.close())

    it('a downloaded text', () =>
      expectEdge('downloadedTextBytes', '4 MiB', async (size) => refusalOf(await textFetcher()(urlOf(size)))))
  })

  describe('from a registry', () => {
    let registry: StandInRegistry
    beforeEach(async () => void (registry = await new StandInRegistry().start()))
    afterEach(() => registry.stop())

    async function find(): Promise<string | undefined> {
      const autopilot = new StubAutopilot({database: await memoryDatabase()})
      return refusalOf(await findNewerTags(autopilot, `${registry.host}/a/b:1.0.0`, {isFresh: true}))
    }

    const numbered = (count: number) => Array.from({length: count}, (_, index) => `1.0.${index}`)

    it('the tags', () =>
      expectEdge('registryTags', '100000 tags', (size) => {
        registry.tags = numbered(size)
        return find()
      }))

    it('the pages', () =>
      expectEdge('registryPages', '1000 pages', (size) => {
        Object.assign(registry, {tags: numbered(size), pageSize: 1})
        return find()
      }))

    it('one page', () =>
      expectEdge('registryPageBytes', '16 MiB', (size) => {
        registry.override = () => ({body: '{"tags": []}'.padEnd(size)})
        return find()
      }))
  })

  describe('with a cluster', () => {
    let cluster: TestCluster
    beforeEach(async () => {
      cluster = await startCluster()
      cluster.simulator.world.guestSystem = thisMachine
    })
    afterEach(() => cluster.stop())

    async function run(words: readonly string[], options?: Parameters<TestCluster['run']>[1]) {
      const {exitCode, stderr} = await cluster.run(['proxmox', ...words], options)
      return exitCode === 0 ? undefined : stderr
    }

    it('an answer of Proxmox VE', () => {
      lower('proxmoxAnswerBytes', 100_000)
      return expectEdge('proxmoxAnswerBytes', 'larger than 100000 bytes', (size) => {
        const answer = {status: 200, reason: 'OK', contentType: 'application/json', body: '{"data": []}'.padEnd(size)}
        cluster.intercept = ({path: to}) => (to === '/pools' ? {answer} : undefined)
        return run(['api', 'get', '/pools'])
      })
    })

    it('a file for the guest agent', () => {
      lower('agentFileBytes', 100_000)
      return expectEdge('agentFileBytes', '16 MiB', (size) =>
        run(['vm', 'file', 'push', 'db', folder.write('here', 'x'.repeat(size)), path.join(folder.path, 'there')]),
      )
    })

    it('the input for several guests', async () => {
      const ssh = fakeSsh()
      try {
        await expectEdge('sharedInputBytes', '16 MiB', (size) =>
          run(['lxc', 'exec', 'dns', 'proxy', '--', 'wc', '-c'], {env: ssh.env, stdin: Buffer.alloc(size)}),
        )
      } finally {
        ssh.remove()
      }
    })
  })
})
