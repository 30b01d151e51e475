import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {CodeCache} from '../../../../src/cli/process/code-cache.js'

const CACHED_FILE = `digest-${process.version}-${process.arch}`

describe('the compile cache', () => {
  let home: string
  let folder: string
  let program: string

  /** Runs a program of the same name and length, which is all that V8 compares: what comes back says whose code ran. */
  function run(answer: number, cache = new CodeCache(folder)): unknown {
    fs.writeFileSync(program, `//digest\nmodule.exports = ${answer}`)
    const module = {exports: {}} as NodeJS.Module
    cache.run(module, program)
    cache.write()
    return module.exports
  }

  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-code-'))
    folder = path.join(home, 'cache/code')
    program = path.join(home, 'program.cjs')
  })

  afterEach(() => fs.rmSync(home, {recursive: true, force: true, maxRetries: 10}))

  it('the compile cache is used by the next start', () => {
    expect(run(1)).to.equal(1)
    expect(run(2)).to.equal(1)
  })

  it('never caches a dependency, which has no content hash and may contain any character', () => {
    for (const text of ['é', 'ü']) {
      fs.writeFileSync(program, `"use strict";\nmodule.exports = '${text}'`)
      const [cache, module] = [new CodeCache(folder), {exports: {}} as NodeJS.Module]
      cache.run(module, program)
      cache.write()
      expect(module.exports).to.equal(text)
    }
  })

  it('the compile cache is private, tagged as a cache, and written atomically', () => {
    run(1)
    expect(fs.statSync(folder).mode & 0o777).to.equal(0o700)
    expect(fs.readdirSync(folder)).to.have.members(['CACHEDIR.TAG', CACHED_FILE])
  })

  it('the compile cache is not used in a folder that others can write to', () => {
    run(1)
    fs.chmodSync(folder, 0o770)
    fs.appendFileSync(path.join(folder, CACHED_FILE), 'x')
    const before = fs.readFileSync(path.join(folder, CACHED_FILE))
    expect(run(2)).to.equal(2)
    expect(fs.readFileSync(path.join(folder, CACHED_FILE)).equals(before)).to.equal(true)
  })

  it('the compile cache is rewritten if V8 rejects it', () => {
    run(1)
    const file = path.join(folder, CACHED_FILE)
    fs.writeFileSync(file, 'damaged')
    expect(run(2)).to.equal(2)
    expect(run(3)).to.equal(2)
  })

  it('the compile cache drops entries older than a week', () => {
    run(1)
    const old = path.join(folder, 'of-an-earlier-version')
    fs.mkdirSync(path.join(old, 'code'), {recursive: true})
    fs.utimesSync(old, 0, 0)
    fs.writeFileSync(program, '//other\n')
    const cache = new CodeCache(folder)
    cache.run({exports: {}} as NodeJS.Module, program)
    cache.write()
    expect(fs.readdirSync(folder)).to.have.lengthOf(3).and.not.include('of-an-earlier-version')
  })

  it('the program runs without the compile cache if its folder cannot be created', () => {
    fs.writeFileSync(path.join(home, 'cache'), '')
    expect(run(1)).to.equal(1)
    expect(run(2, new CodeCache('relative'))).to.equal(2)
    expect(fs.existsSync('relative')).to.equal(false)
  })
})
