import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'

interface Entry {
  readonly exitCode: number
  cause(): Promise<unknown>
  /** Follows the advice in the error output. */
  repair(stderr: string): Promise<unknown>
}

const COMMAND = 'api get /cluster/status'
const PASSWORD = 'demo-root-password'

describe('troubleshooting guide: connecting and logging in', () => {
  const homelab: Fixture = useHomelab({
    loggedIn: false,
    defaults: () => ({env: {PASSWORD, SECRET: homelab.cluster.simulator.tokenSecret}}),
  })

  function advice(stderr: string, pattern: RegExp): string {
    expect(stderr).to.match(pattern)
    return pattern.exec(stderr)![1]!
  }

  const pin = () => `--fingerprint ${homelab.cluster.simulator.fingerprint}`
  const token = () => `--token-id ${homelab.cluster.simulator.tokenId} --secret-env SECRET`
  const addContext = (flags: string, url = homelab.cluster.simulator.url) =>
    homelab.run(`context add lab --endpoint ${url} ${flags}`)
  const editConfig = (before: string, after: string, mode?: number) =>
    homelab.folder.write('config.yaml', homelab.folder.read().replace(before, after), mode)
  function followLoginHint(stderr: string, flags: string): Promise<unknown> {
    const line = advice(stderr, /homelab (auth login [^\s;]+( --use)?)/).replace(
      /URL|https:\/\/HOST:8006/,
      homelab.cluster.simulator.url,
    )
    return homelab.run(`${line} ${flags}`)
  }

  const entries: Record<string, Entry> = {
    'no cluster is configured': {
      exitCode: 78,
      cause: async () => {},
      repair: (stderr) => followLoginHint(stderr, `${pin()} ${token()}`),
    },
    '… refused the connection': {
      exitCode: 3,
      cause: () => addContext(`${pin()} ${token()}`, 'https://127.0.0.1:1'),
      async repair(stderr) {
        expect(stderr).to.contain('Check the port')
        editConfig('https://127.0.0.1:1', homelab.cluster.simulator.url)
      },
    },
    'the certificate of … is not trusted': {
      exitCode: 3,
      cause: () => addContext(token()),
      repair: (stderr) => followLoginHint(stderr, pin()),
    },
    '… presented a certificate that does not match the trusted one': {
      exitCode: 3,
      async cause() {
        await homelab.run(
          `auth login ${homelab.cluster.simulator.url} ${pin()} --user root@pam --secret-env PASSWORD --create-token`,
        )
        await homelab.cluster.simulator.faults.add({kind: 'certificate'})
      },
      repair: (stderr) => followLoginHint(stderr, `--fingerprint ${advice(stderr, /got ([\dA-F:]+)/)}`),
    },
    'wrong user name or password': {
      exitCode: 4,
      cause: () => addContext(`${pin()} --user root@pve --secret-env PASSWORD`),
      repair: async (stderr) => editConfig('root@pve', advice(stderr, /its realm, e\.g\. (\S+)/)),
    },
    'the login needs a second factor': {
      exitCode: 4,
      async cause() {
        await addContext(`${pin()} --user root@pam --secret-env PASSWORD`)
        await homelab.run('api post /access/tfa/root@pam -d type=recovery')
      },
      repair: (stderr) => followLoginHint(stderr, `${pin()} ${token()}`),
    },
    'Permission check failed': {
      exitCode: 4,
      async cause() {
        const file = homelab.folder.write('separated', 'aaaaaaaa-0000-4000-8000-000000000003')
        await addContext(`${pin()} --token-id automation@pve!separated --secret-file ${file}`)
      },
      async repair(stderr) {
        const grant = advice(stderr, /homelab (proxmox acl add .*--role \w+)/)
        const asAdministrator = {configDir: `${homelab.folder.path}/administrator`, env: homelab.cluster.env}
        await homelab.run(grant, asAdministrator)
      },
    },
    '… contains a secret and is readable by other users': {
      exitCode: 78,
      async cause() {
        await addContext(`${pin()} ${token()}`)
        editConfig('secretEnv: SECRET', `secret: ${homelab.cluster.simulator.tokenSecret}`, 0o644)
      },
      repair: async (stderr) => execFileSync('bash', ['-c', advice(stderr, /(chmod 600 \S+\.yaml)/)]),
    },
  }

  it('every login entry of the troubleshooting guide has a test', () => {
    const guide = fs.readFileSync(new URL('../../../docs/troubleshooting.md', import.meta.url), 'utf8')
    const section = guide.split(/^## /m).find((text) => text.startsWith('Connecting and logging in'))!
    const headings = [...section.matchAll(/^### (.*)/gm)].map((match) => match[1]!.replaceAll('`', ''))
    expect(headings).not.to.be.empty
    expect(Object.keys(entries)).to.include.members(headings)
  })

  for (const [heading, entry] of Object.entries(entries)) {
    it(`the hint repairs "${heading}"`, async () => {
      await entry.cause()
      const {stderr} = await homelab.run(COMMAND, {exitCode: entry.exitCode})
      for (const text of heading.split('…')) expect(stderr).to.contain(text)

      await entry.repair(stderr)
      await homelab.run(COMMAND)
    })
  }
})
