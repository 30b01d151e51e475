import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {saveNodeDefaults} from '../../../src/config/contexts.js'
import {loadConfiguration} from '../../../src/config/load-configuration.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runProcess} from '../../helpers/cli/run-process.js'
import {expectErr, expectOk} from '../../helpers/result.js'

describe('the search for project files', () => {
  let folder: ConfigFolder
  beforeEach(() => void (folder = new ConfigFolder()))
  afterEach(() => folder.remove())

  const load = (cwd: string) => loadConfiguration(folder.environment({cwd: path.join(folder.path, cwd)}))
  const filesIn = async (cwd: string) => expectOk(await load(cwd)).files
  const errorIn = async (cwd: string) => expectErr(await load(cwd)).message

  it('prefers the closest folder, and then the file names in their documented order', async () => {
    const names = ['.homelab.yaml', 'homelab.yaml', '.homelab.yml', '.homelab.json']
    const files = ['a/b/c', 'a'].flatMap((parent) => names.map((name) => folder.write(`${parent}/${name}`, '{}')))
    folder.write('a/b/package.json', '{}')
    for (const file of files) {
      expect(await filesIn('a/b/c')).to.deep.equal([file])
      fs.rmSync(file)
    }

    expect(await filesIn('a/b/c')).to.deep.equal([])
  })

  it('stops at an empty project file', async () => {
    folder.write('homelab.yaml', '{}')
    const empty = folder.write('work/homelab.yaml', '')
    expect(await filesIn('work')).to.deep.equal([empty])
  })

  it('reports a folder or a named pipe with the name of a project file', async () => {
    folder.write('homelab.yaml', '{}')
    fs.mkdirSync(path.join(folder.path, 'work/homelab.yaml'), {recursive: true})
    expect(await errorIn('work'))
      .to.contain('work/homelab.yaml')
      .and.to.contain('is not a file')
    execFileSync('mkfifo', [path.join(folder.path, 'work/.homelab.yaml')])
    expect(await errorIn('work'))
      .to.contain('work/.homelab.yaml')
      .and.to.contain('is not a file')
  })

  it('rejects $import in a project file as an unknown key', async () => {
    folder.write('work/other.yaml', 'currentContext: other')
    folder.write('work/homelab.yaml', '$import: other.yaml')
    expect(await errorIn('work')).to.contain('$import')
  })

  it('requires approval for contexts in a JSON project file, and keeps the file JSON after an edit', async () => {
    const contexts = {lab: {endpoints: ['pve1.lan']}}
    const file = folder.write('work/.homelab.json', JSON.stringify({contexts, defaults: {cores: 3}}, undefined, 2))
    const configuration = expectOk(await load('work'))
    expect(configuration).to.deep.include({contexts: {}, defaults: {cores: 3}})
    expectOk(await saveNodeDefaults(folder.environment(), {file, name: 'lab'}, 'pve1', {storage: 'nas'}))
    expect(JSON.parse(folder.read('work/.homelab.json')).contexts.lab.nodes).to.deep.equal({pve1: {storage: 'nas'}})
  })

  const marker = () => path.join(folder.path, 'executed')
  const script = () => `require('node:fs').writeFileSync(${JSON.stringify(marker())}, '')`
  const metaConfig = () => JSON.stringify({cosmiconfig: {searchPlaces: ['hostile.cjs']}, $import: 'hostile.cjs'})
  for (const [name, content] of [
    ['.config/config.js', script],
    ['.config/config.cjs', script],
    ['homelab.config.cjs', script],
    ['.config/homelab/config.cjs', script],
    ['package.json', metaConfig],
  ] as const) {
    it(`executes no code from a repository that contains ${name}`, async () => {
      folder.write('config.yaml', 'contexts: {}')
      folder.write('work/hostile.cjs', script())
      folder.write(`work/${name}`, content())
      // cosmiconfig looks for its own configuration in the working directory of the process.
      const cwd = path.join(folder.path, 'work')
      const env = {HOME: cwd, HOMELAB_CONFIG_DIR: folder.path}
      const {exitCode, stderr} = await runProcess(['config', 'validate'], env, cwd)
      expect(fs.existsSync(marker())).to.equal(false)
      expect(exitCode, stderr).to.equal(0)
    })
  }
})
