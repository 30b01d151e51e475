import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import {splitCommand} from '../../../src/domain/text/split-command.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand} from '../../helpers/cli/run-command.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

interface Entry {
  cause(): Promise<unknown>
  /** Follows the advice in the error output. */
  repair(stderr: string): Promise<unknown>
}

const COMMAND = 'proxmox api get /cluster/status'
const PASSWORD = 'demo-root-password'

describe('troubleshooting guide: connecting and logging in', () => {
  let cluster: TestCluster
  let folder: ConfigFolder
  beforeEach(async () => {
    cluster = await startCluster()
    folder = new ConfigFolder()
  })
  afterEach(async () => {
    await cluster.stop()
    folder.remove()
  })

  const run = (line: string) =>
    runCommand(splitCommand(line)!, {configDir: folder.path, env: {PASSWORD, SECRET: cluster.simulator.tokenSecret}})
  async function succeed(line: string): Promise<void> {
    const {exitCode, stderr} = await run(line)
    expect(exitCode, stderr).to.equal(0)
  }

  function advice(stderr: string, pattern: RegExp): string {
    expect(stderr).to.match(pattern)
    return pattern.exec(stderr)![1]!
  }

  const pin = () => `--fingerprint ${cluster.simulator.fingerprint}`
  const token = () => `--token-id ${cluster.simulator.tokenId} --secret-env SECRET`
  const addContext = (flags: string, url = cluster.simulator.url) =>
    succeed(`context add lab --endpoint ${url} ${flags}`)
  const editConfig = (before: string, after: string, mode?: number) =>
    folder.write('config.yaml', folder.read().replace(before, after), mode)
  function followLoginHint(stderr: string, flags: string): Promise<void> {
    const line = advice(stderr, /homelab (auth login [^\s;]+( --use)?)/).replace(
      /URL|https:\/\/HOST:8006/,
      cluster.simulator.url,
    )
    return succeed(`${line} ${flags}`)
  }

  const entries: Record<string, Entry> = {
    'no cluster is configured': {
      cause: async () => {},
      repair: (stderr) => followLoginHint(stderr, `${pin()} ${token()}`),
    },
    '… refused the connection': {
      cause: () => addContext(`${pin()} ${token()}`, 'https://127.0.0.1:1'),
      async repair(stderr) {
        expect(stderr).to.contain('Check the port')
        editConfig('https://127.0.0.1:1', cluster.simulator.url)
      },
    },
    'the certificate of … is not trusted': {
      cause: () => addContext(token()),
      repair: (stderr) => followLoginHint(stderr, pin()),
    },
    '… presented a certificate that does not match the trusted one': {
      async cause() {
        await succeed(
          `auth login ${cluster.simulator.url} ${pin()} --user root@pam --secret-env PASSWORD --create-token`,
        )
        await cluster.simulator.faults.add({kind: 'certificate'})
      },
      repair: (stderr) => followLoginHint(stderr, `--fingerprint ${advice(stderr, /got ([\dA-F:]+)/)}`),
    },
    'wrong user name or password': {
      cause: () => addContext(`${pin()} --user root@pve --secret-env PASSWORD`),
      repair: async (stderr) => editConfig('root@pve', advice(stderr, /its realm, e\.g\. (\S+)/)),
    },
    'the login needs a second factor': {
      async cause() {
        await addContext(`${pin()} --user root@pam --secret-env PASSWORD`)
        await succeed('proxmox api post /access/tfa/root@pam -d type=recovery')
      },
      repair: (stderr) => followLoginHint(stderr, `${pin()} ${token()}`),
    },
    'Permission check failed': {
      async cause() {
        const file = folder.write('separated', 'aaaaaaaa-0000-4000-8000-000000000003')
        await addContext(`${pin()} --token-id automation@pve!separated --secret-file ${file}`)
      },
      async repair(stderr) {
        const grant = advice(stderr, /homelab (proxmox acl add .*--role \w+)/)
        const asAdministrator = await cluster.run(splitCommand(grant)!)
        expect(asAdministrator.exitCode, asAdministrator.stderr).to.equal(0)
      },
    },
    '… contains a secret and is readable by other users': {
      async cause() {
        await addContext(`${pin()} ${token()}`)
        editConfig('secretEnv: SECRET', `secret: ${cluster.simulator.tokenSecret}`, 0o644)
      },
      repair: async (stderr) => execFileSync('bash', ['-c', advice(stderr, /(chmod 600 \S+\.yaml)/)]),
    },
  }

  it('every login entry of the troubleshooting guide has a test', () => {
    const guide = fs.readFileSync(new URL('../../../docs/troubleshooting.md', import.meta.url), 'utf8')
    const section = guide.split(/^## /m).find((text) => text.startsWith('Connecting and logging in'))!
    const headings = [...section.matchAll(/^### (.*)/gm)].map((match) => match[1]!.replaceAll('`', ''))
    expect(headings).to.have.members(Object.keys(entries))
  })

  for (const [heading, entry] of Object.entries(entries)) {
    it(`the hint repairs "${heading}"`, async () => {
      await entry.cause()
      const {exitCode, stderr} = await run(COMMAND)
      expect(exitCode).not.to.equal(0)
      for (const text of heading.split('…')) expect(stderr).to.contain(text)

      await entry.repair(stderr)
      await succeed(COMMAND)
    })
  }
})
