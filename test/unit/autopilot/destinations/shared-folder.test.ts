import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {buffer} from 'node:stream/consumers'
import {expect} from 'chai'
import {SharedFolder, UnexpectedEntry} from '../../../../src/autopilot/destinations/shared-folder.js'

describe('a shared folder', () => {
  const originalPath = process.env['PATH']
  let home: string
  let folder: SharedFolder
  const at = (name: string): string => path.join(home, name)
  const errorOf = (promise: Promise<unknown>): Promise<unknown> => promise.catch((error: unknown) => error)

  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-shared-'))
    for (const name of ['root', 'outside']) fs.mkdirSync(at(name))

    fs.writeFileSync(at('outside/secret'), 'secret', {mode: 0o600})
    folder = SharedFolder.create(at('root'), 'photos')
  })
  afterEach(() => {
    process.env['PATH'] = originalPath
    folder.close()
    fs.rmSync(home, {recursive: true})
  })

  it('links are followed in the root, but not below it', () => {
    fs.symlinkSync(at('root'), at('alias'))
    fs.symlinkSync(at('outside'), at('root/link'))
    SharedFolder.open(at('alias'), 'photos')!.close()
    expect(() => SharedFolder.open(at('root'), 'link')).to.throw(UnexpectedEntry)
    expect(() => SharedFolder.create(at('root'), 'link', 'inner')).to.throw(UnexpectedEntry)
    expect(fs.readdirSync(at('outside'))).to.deep.equal(['secret'])
  })

  it('a missing root is never created', () => {
    expect(SharedFolder.open(at('unmounted'), 'photos')).to.equal(undefined)
    expect(() => SharedFolder.create(at('unmounted'), 'photos')).to.throw(/ENOENT/)
  })

  it('an open folder is not redirected by a link that takes its place', () => {
    fs.renameSync(at('root/photos'), at('root/moved'))
    fs.symlinkSync(at('outside'), at('root/photos'))
    folder.remove('secret')
    folder.createText('new', 'text')
    expect(fs.readdirSync(at('outside'))).to.deep.equal(['secret'])
    expect(fs.readdirSync(at('root/moved'))).to.deep.equal(['new'])
  })

  it('names cannot lead out of the folder', () => {
    for (const name of ['..', '../../outside/secret', '']) expect(() => folder.stat(name)).to.throw(UnexpectedEntry)
  })

  it('links, FIFOs and folders are neither read nor reopened', async () => {
    fs.symlinkSync(at('outside/secret'), at('root/photos/link'))
    execFileSync('mkfifo', [at('root/photos/fifo')])
    fs.mkdirSync(at('root/photos/folder'))
    for (const name of ['link', 'fifo', 'folder']) {
      expect(() => folder.readText(name, 100)).to.throw(UnexpectedEntry)
      expect(await errorOf(buffer(folder.read(name)))).to.be.instanceOf(UnexpectedEntry)
      expect(await folder.reopenFile(name)).to.equal(undefined)
    }
  })

  it('writing never changes the target of a symbolic or hard link', async () => {
    for (const link of [fs.symlinkSync, fs.linkSync]) {
      for (const name of ['a', 'b', 'b.part']) link(at('outside/secret'), at(`root/photos/${name}`))

      expect(await folder.reopenFile('a')).to.equal(undefined)
      expect(() => folder.createText('a', 'evil')).to.throw(/EEXIST/)
      const file = await folder.createFile('a')
      await file.writeFile('evil').finally(() => file.close())
      folder.replaceText('b', 'evil')
      expect(fs.readFileSync(at('outside/secret'), 'utf8')).to.equal('secret')
      for (const name of folder.names()) folder.remove(name)
    }
  })

  it('reads are bounded, and fail if the file is too short', async () => {
    folder.createText('a', '0123456789')
    expect(() => folder.readText('a', 9)).to.throw('is too large')
    expect((await buffer(folder.read('a', {start: 2, end: 7, chunkBytes: 2}))).toString()).to.equal('23456')
    expect(await errorOf(buffer(folder.read('a', {end: 11})))).to.be.instanceOf(UnexpectedEntry)
  })

  it('errors name the path that the user knows', () => {
    expect(() => folder.readText('missing', 10)).to.throw(at('root/photos/missing'))
  })

  it('a read from the medium has dd evict the open file, and works without dd', async () => {
    folder.createText('a', 'data')
    fs.mkdirSync(at('bin'))
    process.env['PATH'] = at('bin')
    expect((await buffer(folder.read('a', {fromMedium: true}))).toString()).to.equal('data')
    fs.writeFileSync(at('bin/dd'), `#!/bin/sh\nread -r input; echo "$* $input" > '${at('call')}'\n`, {mode: 0o755})
    expect((await buffer(folder.read('a', {fromMedium: true}))).toString()).to.equal('data')
    expect(fs.readFileSync(at('call'), 'utf8')).to.equal('iflag=nocache count=0 data\n')
  })
})
