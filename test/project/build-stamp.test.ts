import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import sinon from 'sinon'
import {inputsOf, isBuilt, writeStamp} from '../../scripts/build/stamp.mjs'
import {ConfigFolder} from '../helpers/cli/config-folder.js'

const LIBRARY = 'node_modules/zod/index.js'
const FILES = [
  'src/cli/main.ts',
  'scripts/build/bundle.mjs',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'node_modules/.package-lock.json',
  LIBRARY,
  'dist/cli/main.cjs',
  'oclif.manifest.json',
]

describe('the record of a build', () => {
  let project: ConfigFolder
  const at = (file: string) => path.join(project.path, file)
  const record = (inputs: string) => writeStamp(project.path, project.path, inputs, {inputs: {[LIBRARY]: {}}})

  beforeEach(() => {
    project = new ConfigFolder()
    for (const file of FILES) project.write(file, 'old')

    record(inputsOf(project.path))
  })
  afterEach(() => {
    sinon.restore()
    project.remove()
  })

  it('a build stays current if files are only touched, or tests change', () => {
    for (const file of [...FILES, 'test/new.test.ts']) project.write(file, 'old')

    expect(isBuilt(project.path)).to.equal(true)
  })

  for (const file of [...FILES, 'node_modules/.cache/homelab-build/stamp.json']) {
    it(`a build is stale if ${file} changes, even with its old time`, () => {
      const {atime, mtime} = fs.statSync(at(file))
      project.write(file, 'new')
      fs.utimesSync(at(file), atime, mtime)
      expect(isBuilt(project.path)).to.equal(false)
    })
  }

  it('a build is stale if a source is renamed', () => {
    fs.renameSync(at('src/cli/main.ts'), at('src/cli/start.ts'))
    expect(isBuilt(project.path)).to.equal(false)
  })

  it('a build is stale for another version of Node', () => {
    sinon.stub(process, 'version').value('v99.0.0')
    expect(isBuilt(project.path)).to.equal(false)
  })

  it('a build is stale if a source changed while it ran, even after that change is reverted', () => {
    const inputs = inputsOf(project.path)
    project.write('src/cli/main.ts', 'new')
    record(inputs)
    expect(isBuilt(project.path)).to.equal(false)
    project.write('src/cli/main.ts', 'old')
    expect(isBuilt(project.path)).to.equal(false)
  })
})
