import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {Programs} from '../../../../../../src/autopilot/core/programs/program.js'
import {
  distrustOf,
  gapWarnings,
  traceProject,
} from '../../../../../../src/autopilot/platforms/docker/compose/project-files.js'
import {writableMounts} from '../../../../../../src/autopilot/platforms/docker/compose/routes.js'
import {expectOk} from '../../../../../helpers/result.js'

describe('the files of a Compose project that its own container can change', () => {
  let home: string
  const at = (name: string): string => path.join(home, name)

  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-compose-'))
    for (const name of ['app/data', 'app/config', 'secrets', 'shared']) fs.mkdirSync(at(name), {recursive: true})

    fs.symlinkSync(at('app'), at('link'))
    fs.symlinkSync(at('secrets'), at('app/config/variables'))
    fs.symlinkSync('../shared/override.yaml', at('app/compose.override.yaml'))
    fs.symlinkSync(at('secrets/override.yaml'), at('shared/override.yaml'))
    fs.writeFileSync(at('app/compose.yaml'), 'services: {web: {env_file: config/variables/web.env}}')
  })
  afterEach(() => fs.rmSync(home, {recursive: true}))

  for (const [title, volumes, isRefused] of [
    ['the project folder', ['app'], true],
    ['the project folder through a link', ['link'], true],
    ['its .env file', ['app/.env'], true],
    ['a folder with a link to its env_file', ['app/config'], true],
    ['a folder in the middle of a chain of links', ['shared'], true],
    ['the project folder, read-only', ['app:ro'], false],
    ['a subfolder', ['app/data'], false],
    ["the project folder and Docker's socket", ['app', 'docker.sock'], false],
  ] as const) {
    it(`a container that mounts ${title} is ${isRefused ? 'refused' : 'accepted'}`, async () => {
      const invocation = {name: 'app', folder: at('app'), files: [], envFiles: [], profiles: []}
      const mounts = volumes.map((volume) => ({source: at(volume.split(':')[0]!), isReadOnly: volume.endsWith(':ro')}))

      const daemon = {host: undefined, programs: new Programs(process.env)}
      const routes = expectOk(await traceProject(invocation, writableMounts([{name: 'web', mounts}]), daemon))

      expect(distrustOf(routes, undefined)?.kind).to.equal(isRefused ? 'refused' : undefined)
    })
  }

  async function traced(text: string, mounted: readonly string[] = ['app/data']) {
    fs.writeFileSync(at('app/compose.yaml'), text)
    const invocation = {name: 'app', folder: at('app'), files: [], envFiles: [], profiles: []}
    const mounts = mounted.map((name) => ({name: 'web', source: at(name)}))
    const routes = expectOk(
      await traceProject(invocation, mounts, {host: undefined, programs: new Programs(process.env)}),
    )
    return {refusal: distrustOf(routes, undefined)?.message, warnings: gapWarnings(routes)}
  }

  const exposed = 'services: {web: {env_file: data/web.env}}'
  for (const [title, text] of [
    ['after 500 aliases', `x-a: &a {b: c}\nx-b: [${'*a, '.repeat(500)}]\n${exposed}`],
    ['in a second YAML document', `services: {}\n---\n${exposed}`],
    ['as the default .env of an included project', 'include: [{path: ../shared/db.yaml, project_directory: data}]'],
    ['relative to the folder of an included project', 'include: [{path: ../shared/web.yaml, project_directory: .}]'],
  ] as const) {
    it(`an env file in a writable mount is found ${title}`, async () => {
      fs.writeFileSync(at('shared/web.yaml'), exposed)

      expect((await traced(text)).refusal).to.contain(`because it can write to ${at('app/data')}`)
    })
  }

  const levels = Array.from({length: 20}, (_, level) => `x-${level + 1}: &a${level + 1} [${`*a${level}, `.repeat(9)}]`)
  for (const [title, text] of [
    ['a syntax error', 'services: {web: "'],
    ['an alias bomb', ['x-0: &a0 [a]', ...levels].join('\n')],
    ['more than a megabyte', `${'#'.repeat(1_000_000)}\n${exposed}`],
  ] as const) {
    it(`a Compose file with ${title} gives a warning, and is refused only with a writable mount`, async () => {
      const reason = `cannot parse ${at('app/compose.yaml')}`
      const warnings = [`the backup may lack files of the Compose project: ${reason}`]

      expect(await traced(text, [])).to.deep.equal({refusal: undefined, warnings})
      expect((await traced(text)).refusal).to.contain(reason)
    })
  }

  it('a Compose file that includes itself is refused', async () => {
    expect((await traced('include: [compose.yaml]')).refusal).to.contain('through too many other files')
  })
})
