import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {Programs} from '../../../../../../src/autopilot/core/programs/program.js'
import {checkMounts} from '../../../../../../src/autopilot/platforms/docker/compose/drift.js'
import {labeledInvocations} from '../../../../../../src/autopilot/platforms/docker/compose/invocations.js'
import type {ComposeProject} from '../../../../../../src/autopilot/platforms/docker/compose/project.js'
import type {Container} from '../../../../../../src/autopilot/platforms/docker/compose/types.js'
import {expectOk} from '../../../../../helpers/result.js'

describe('the labels of Compose containers', () => {
  let folder: string
  const at = (name: string): string => path.join(folder, name)
  beforeEach(() => {
    folder = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-labels-')))
  })
  afterEach(() => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}))

  function create(...names: readonly string[]): void {
    for (const name of names) {
      fs.mkdirSync(path.dirname(at(name)), {recursive: true})
      fs.writeFileSync(at(name), '')
    }
  }

  const container = (more: Partial<Container>): Container => ({
    id: 'c1',
    name: 'web',
    image: 'sha256:1',
    imageName: 'web',
    status: 'running',
    exitCode: 0,
    restarts: false,
    startedAt: '',
    mounts: [],
    labels: {},
    ...more,
  })

  async function read(labels: Readonly<Record<string, string>>, ...others: readonly Container[]) {
    const entries = Object.entries(labels).map(
      ([name, value]) => [`com.docker.compose.project.${name}`, value] as const,
    )
    const web = container({project: 'app', service: 'web', labels: Object.fromEntries(entries)})
    return expectOk(await labeledInvocations([web, ...others], undefined, new Programs(process.env)))[0]
  }

  it('resolves the relative paths of Compose 1 from the folder in which they were typed', async () => {
    create('app/compose.yaml', 'prod.yaml', 'prod.env')
    const files = [at('app/compose.yaml'), at('prod.yaml')]
    const typed = [
      ['compose.yaml,../prod.yaml', '../prod.env'],
      ['app/compose.yaml,prod.yaml', 'prod.env'],
      ['../compose.yaml,../../prod.yaml', '../../prod.env'],
    ] as const
    for (const [list, envFile] of typed) {
      const found = await read({working_dir: at('app'), config_files: list, environment_file: envFile})
      expect(found?.invocation, list).to.deep.include({files, envFiles: [at('prod.env')]})
    }
  })

  it('distinguishes commas in file names from commas between files', async () => {
    create('a,b/compose.yaml', 'c,d.yaml')
    for (const list of [`${at('a,b/compose.yaml')},${at('c,d.yaml')}`, 'a,b/compose.yaml,c,d.yaml']) {
      const found = await read({working_dir: at('a,b'), config_files: list})
      expect(found?.invocation.files).to.deep.equal([at('a,b/compose.yaml'), at('c,d.yaml')])
    }
  })

  it('follows a renamed default file, and reports other missing files', async () => {
    create('app/compose.yaml')
    const renamed = await read({working_dir: at('app'), config_files: at('app/docker-compose.yml')})
    expect([renamed?.invocation.files, renamed?.missing]).to.deep.equal([[at('app/compose.yaml')], []])
    const gone = await read({working_dir: at('app'), config_files: 'compose.yaml,prod.yaml'})
    expect(gone?.missing).to.deep.equal([at('app/prod.yaml')])
  })

  it('ignores a project folder that is relative or contains control characters', async () => {
    for (const value of ['--help', 'app', '/srv/a\nb', '/srv/\u001B[2J']) {
      expect(await read({working_dir: value})).to.equal(undefined)
    }
  })

  it('takes the files of a stack from the volume of Portainer, but not from that of another container', async () => {
    create('volume/compose/7/docker-compose.yml', 'volume/compose/7/stack.env')
    const labels = {working_dir: at('data/compose/7'), config_files: at('data/compose/7/docker-compose.yml')}
    const mounts = [{type: 'volume', source: at('volume'), destination: at('data'), isReadOnly: false}]
    const stack = await read(labels, container({imageName: 'portainer/portainer-ce:lts', mounts}))
    expect(stack?.invocation).to.deep.include({
      folder: at('volume/compose/7'),
      envFiles: [at('volume/compose/7/stack.env')],
      mountFolder: at('data/compose/7'),
    })
    const upload = await read(labels, container({imageName: 'nextcloud', mounts}))
    expect(upload?.missing).to.deep.equal([labels.config_files])
  })
})

describe('the comparison of mounts before containers are recreated', () => {
  const services = [{name: 'web', mounts: new Map([['/data', '/srv/data']])}]
  const project = {name: 'app', files: ['/srv/secret'], invocation: {folder: '/srv', envFiles: []}, services}
  const isAccepted = (destination: string, source: string): boolean =>
    checkMounts(project as unknown as ComposeProject, [{service: 'web', destination, source}]).isOk()
  const anonymous = 'a'.repeat(64)

  it('accepts unchanged mounts, anonymous volumes, secrets and system paths', () => {
    expect(isAccepted('/data', '/srv/data')).to.equal(true)
    expect(isAccepted('/cache', anonymous)).to.equal(true)
    expect(isAccepted('/run/secrets/key', '/srv/secret')).to.equal(true)
    expect(isAccepted('/socket', '/var/run/docker.sock')).to.equal(true)
  })

  it('refuses data that would be replaced or dropped', () => {
    expect(isAccepted('/data', '/mnt/data')).to.equal(false)
    expect(isAccepted('/data', anonymous)).to.equal(false)
    expect(isAccepted('/photos', 'app_photos')).to.equal(false)
  })
})
