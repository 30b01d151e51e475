import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {defined} from '../../src/domain/defined.js'
import {imageCatalog} from '../../src/domain/template/image-catalog.js'
import {runProcess} from '../helpers/cli/run-process.js'
import {IS_SIMULATED, liveSetting, liveTarget, type LiveTarget} from './target.js'

const INSTALL_NGINX: Readonly<Record<string, string>> = {
  alma: 'sudo dnf install -y nginx',
  debian: 'sudo apt-get install -y nginx',
  fedora: 'sudo dnf install -y nginx',
  opensuse: 'sudo zypper --non-interactive install nginx',
  rocky: 'sudo dnf install -y nginx',
  ubuntu: 'sudo apt-get install -y nginx',
}

/** The images that `HOMELAB_LIVE_IMAGES` names. A real node downloads gigabytes, so it has no default. */
function chosenImages(): string[] {
  const catalog = imageCatalog({}).map(({name}) => name)
  const setting = liveSetting('IMAGES') ?? (IS_SIMULATED ? 'ubuntu-22.04,rocky-9' : '')
  const names = setting === 'all' ? catalog : setting.split(/[\s,]+/).filter(Boolean)
  const unknown = names.find((name) => !catalog.includes(name))
  if (unknown === undefined) return names

  throw new Error(`HOMELAB_LIVE_IMAGES: unknown image "${unknown}". Use "all", or some of: ${catalog.join(',')}`)
}

function installCommand(image: string): string {
  const command = INSTALL_NGINX[image.split('-')[0]!]
  if (command === undefined) throw new Error(`The test does not know the package manager of ${image}.`)
  return IS_SIMULATED ? 'true' : command
}

/** The flags for the variables that are set, e.g. `--ip` for `HOMELAB_LIVE_IP`. */
const PLACEMENT_FLAGS = ['storage', 'bridge', 'vlan', 'ip', 'gateway'].flatMap((flag) => {
  const value = liveSetting(flag.toUpperCase())
  return value === undefined ? [] : [`--${flag}`, value]
})

describe(`cloud images on ${IS_SIMULATED ? 'the simulator' : liveSetting('ENDPOINTS')}`, function () {
  this.timeout('2h')

  /** The outcome of each step, by image. */
  const results: Record<string, Record<string, string>> = {}
  let target: LiveTarget | undefined
  let folder: string
  let vm: string
  let template: string

  async function homelab(line: string, flags: readonly string[] = []): Promise<string> {
    // A real VM gets the user's default SSH key. Its host key is recorded in the temporary folder.
    const ssh = IS_SIMULATED ? {} : defined({HOME: os.homedir(), SSH_AUTH_SOCK: process.env['SSH_AUTH_SOCK']})
    const env = {...target!.env, ...ssh, HOMELAB_CONFIG_DIR: folder}
    const {exitCode, stderr, stdout} = await runProcess(['proxmox', ...line.split(' '), ...flags], env)
    expect(exitCode, `homelab proxmox ${line}\n${stdout}${stderr}`).to.equal(0)
    return stdout
  }

  async function ownGuests(): Promise<string[]> {
    const guests: {name?: string}[] = JSON.parse(await homelab('api get /cluster/resources --json'))
    return [vm, template].filter((own) => guests.some(({name}) => name === own))
  }

  before(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-live-'))
    target = await liveTarget()
  })

  // Commands name guests only by these random names, so an existing template is neither used nor deleted.
  beforeEach(() => {
    vm = `homelab-live-${randomBytes(6).toString('hex')}`
    template = `${vm}-template`
  })

  afterEach(async () => {
    for (const name of await ownGuests()) await homelab(`vm delete ${name} --force --yes`)

    expect(await ownGuests()).to.deep.equal([])
  })

  after(async () => {
    console.table(results)
    fs.rmSync(folder, {recursive: true, force: true})
    await target?.stop()
  })

  for (const image of chosenImages()) {
    it(`${image}: a script creates a VM, installs a package and deletes the VM, twice`, async () => {
      const row: Record<string, string> = {}
      results[image] = row

      async function step(name: string, line: string, flags?: readonly string[]): Promise<void> {
        const startedAt = Date.now()
        row[name] = 'FAILED'
        await homelab(line, flags)
        row[name] = `ok, ${Math.round((Date.now() - startedAt) / 1000)} s`
      }

      await step('build', `template build ${image} --name ${template}`, PLACEMENT_FLAGS)
      for (const round of [1, 2]) {
        await step(`create ${round}`, `vm create ${vm} ${template} --start`, PLACEMENT_FLAGS)
        await step(`ssh ${round}`, `vm ssh ${vm} -- ${installCommand(image)}`)
        await step(`delete ${round}`, `vm delete ${vm} --force --yes`)
      }
    })
  }
})
