import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {Programs} from '../../../../../../src/autopilot/core/programs/program.js'
import {distrustOf, traceProject} from '../../../../../../src/autopilot/platforms/docker/compose/project-files.js'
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
})
