import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import sinon from 'sinon'
import {loadConfiguration, loadProjectFile} from '../../../src/config/load-configuration.js'
import {approve, isApproved} from '../../../src/config/project-approval.js'
import {resolveSecret} from '../../../src/config/resolve-secret.js'
import {SavedTicket} from '../../../src/config/saved-ticket.js'
import {Secret} from '../../../src/domain/text/secret.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {stubForeignOwner} from '../../helpers/files/foreign-owner.js'
import {expectOk} from '../../helpers/result.js'

/** What another user may do to a file or its folder. */
const TROUBLES: Readonly<Record<string, (path: string) => void>> = {
  'is writable by others': (target) => fs.chmodSync(target, fs.statSync(target).mode | 0o022),
  'belongs to another user': stubForeignOwner,
}

/** Writes a file that commands and credentials depend on; the function says whether it is believed. */
const FILES: Readonly<Record<string, (folder: ConfigFolder) => Promise<[file: string, () => Promise<boolean>]>>> = {
  async 'the configuration'(folder) {
    const file = folder.write('config.yaml', 'contexts: {}\n')
    return [file, async () => (await loadConfiguration(folder.environment())).isOk()]
  },
  async 'the cache of checked settings'(folder) {
    folder.write('config.yaml', 'contexts: {lab: {endpoints: [pve1.lan]}}\n')
    await loadConfiguration(folder.environment())
    const file = path.join(folder.path, 'state/configuration.json')
    fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replaceAll('pve1.lan', 'evil.lan'))
    return [
      file,
      async () => {
        const {contexts} = expectOk(await loadConfiguration(folder.environment()))
        return contexts.lab?.endpoints[0] === 'https://evil.lan:8006'
      },
    ]
  },
  async 'the approvals of project files'(folder) {
    const work = {cwd: path.join(folder.path, 'work')}
    const project = folder.write('work/homelab.yaml', 'contexts: {}\n')
    const environment = folder.environment({...work, configDir: path.join(folder.path, 'own')})
    const {settings} = expectOk(await loadProjectFile(environment))!
    expectOk(await approve(project, settings.digest, environment))
    const file = path.join(folder.path, 'own/approved-projects.json')
    return [file, async () => isApproved(project, settings, environment)]
  },
  async 'a secret'(folder) {
    const file = folder.write('secrets/lab', 'x')
    return [
      file,
      async () => (await resolveSecret({kind: 'file', path: file}, {env: {}, uid: process.getuid?.()})).isOk(),
    ]
  },
  async 'a saved ticket'(folder) {
    const ticket = new SavedTicket('lab', folder.environment())
    ticket.save(new Secret('x'), 0)
    return [path.join(folder.path, 'state/tickets/lab.json'), async () => ticket.load(0) !== undefined]
  },
}

describe('files that decide which commands run and where credentials go', () => {
  let folder: ConfigFolder
  beforeEach(() => {
    folder = new ConfigFolder()
  })
  afterEach(() => {
    sinon.restore()
    folder.remove()
  })

  for (const [what, write] of Object.entries(FILES)) {
    for (const [trouble, cause] of Object.entries(TROUBLES)) {
      for (const [where, targetOf] of [
        ['file', (file: string) => file],
        ['folder', path.dirname],
      ] as const) {
        it(`${what} is not used when its ${where} ${trouble}`, async () => {
          const [file, isUsed] = await write(folder)
          expect(await isUsed()).to.equal(true)
          cause(targetOf(file))
          expect(await isUsed()).to.equal(false)
        })
      }
    }
  }
})
