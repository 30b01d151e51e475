import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {Programs} from '../../../../../../src/autopilot/core/programs/program.js'
import {INCOMPLETE, skippedFiles} from '../../../../../../src/autopilot/destinations/restic/direct-selection.js'
import {capturerOf, fileService, RUN} from '../../../../../helpers/autopilot/file-capture.js'
import {plain} from '../../../../../helpers/cli/plain.js'
import {expectErr, expectOk} from '../../../../../helpers/result.js'

describe('a source that changes while it is read', () => {
  let home: string
  const at = (name: string): string => path.join(home, name)
  const move = (from: string, to: string) => () => fs.renameSync(at(from), at(to))
  const unmount = (name: string) => () => {
    fs.renameSync(at(name), at('unmounted'))
    fs.mkdirSync(at(name))
  }

  beforeEach(() => {
    home = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-disturbed-')))
    for (const folder of ['bin', 'srv/photos/2019']) fs.mkdirSync(at(folder), {recursive: true})

    fs.writeFileSync(at('srv/photos/2019/cat.jpg'), 'purr')
    fs.symlinkSync(at('srv'), at('link'))
  })
  afterEach(() => fs.rmSync(home, {recursive: true}))

  /** @param changes what happens during each attempt to read the files */
  async function capture(changes: readonly (() => void)[], {source = 'srv/photos', mounts = '', fstab = ''} = {}) {
    const cat = `#!/bin/sh
case $1 in /etc/fstab) echo '${fstab}' ;; /proc/self/mounts) echo '${mounts}' ;; *) exec /bin/cat "$@" ;; esac`
    fs.writeFileSync(at('bin/cat'), cat, {mode: 0o755})
    const programs = new Programs({PATH: `${at('bin')}:${process.env['PATH']}`})
    let reads = 0
    return capturerOf(fileService([at(source)]), {programs}).capture({run: RUN, earlier: []}, () => {
      changes[reads++]?.()
      return okAsync(reads)
    })
  }

  const disk = (name: string): string => `/dev/sdb1 ${at(name)} ext4 rw`

  for (const name of ['srv/photos', 'srv/photos/2019']) {
    it(`fails the backup if the disk at ${name} is unmounted`, async () => {
      const captured = await capture([unmount(name)], {mounts: disk(name)})
      expect(expectErr(captured).message).to.contain(`${at(name)} was unmounted or replaced`)
    })
  }

  it('is read again if a folder of photos is moved', async () => {
    const {components, value: reads} = expectOk(await capture([move('srv/photos/2019', 'srv/photos/old')]))
    expect([reads, components[0]?.problem]).to.deep.equal([2, undefined])
  })

  it('has a problem if a folder is moved during every attempt', async () => {
    const names = ['2019', 'a', 'b', 'c'].map((name) => `srv/photos/${name}`)
    const moves = names.slice(1).map((name, index) => move(names[index]!, name))
    const {components} = expectOk(await capture(moves))
    expect(components[0]?.problem).to.contain(`${at('srv/photos/b')} was moved during the backup`)
  })

  it('is read once, and reports nothing, if a folder is deleted and another one is created', async () => {
    const replace = (): void => {
      fs.rmSync(at('srv/photos/2019'), {recursive: true})
      fs.mkdirSync(at('srv/photos/2020'))
    }

    const {components, value: reads, warnings} = expectOk(await capture([replace]))
    expect([reads, components[0]?.problem, warnings]).to.deep.equal([1, undefined, []])
  })

  it('has a component for each disk inside it, although its path leads through a link', async () => {
    const tables = {mounts: disk('srv/photos/2019'), fstab: disk('srv/photos/2020')}
    const {components} = expectOk(await capture([], {source: 'link/photos', ...tables}))
    expect(plain(components.map(({name, remedy}) => [name, remedy]))).to.deep.equal([
      [at('link/photos'), undefined],
      [at('link/photos/2019'), undefined],
      [at('link/photos/2020'), `mount ${at('srv/photos/2020')}`],
    ])
  })

  it('lets restic skip a file only if it is gone or was created anew, but not if its disk has come back', () => {
    const file = at('srv/photos/2019/cat.jpg')
    const stderr = [file, at('gone')]
      .map((item) => JSON.stringify({message_type: 'error', error: {Err: 2}, during: 'archival', item}))
      .join('\n')
    const skippedSince = (time: number) => [
      ...expectOk(skippedFiles({code: INCOMPLETE, failure: undefined, stdout: '', stderr}, time)).keys(),
    ]
    const {ctimeMs} = fs.statSync(file)
    expect(skippedSince(ctimeMs - 60_000)).to.deep.equal([])
    expect(skippedSince(ctimeMs + 60_000)).to.deep.equal([file])
  })
})
