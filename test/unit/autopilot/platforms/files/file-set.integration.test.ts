import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import type {ListedFile} from '../../../../../src/autopilot/core/drivers/payload.js'
import {fileSet} from '../../../../../src/autopilot/platforms/files/file-set/file-set.js'
import {FileLab} from '../../../../helpers/autopilot/file-lab.js'
import {expectOk} from '../../../../helpers/result.js'

describe('the list of files to back up', () => {
  let lab: FileLab
  let root: string

  beforeEach(async () => {
    lab = await FileLab.create()
    root = fs.mkdtempSync(lab.at('files-'))
  })
  afterEach(() => lab.remove())

  function shell(script: string): string {
    return execFileSync('bash', ['-ec', script], {cwd: root, encoding: 'utf8'})
  }

  async function list(): Promise<Map<string, ListedFile>> {
    const files = new Map<string, ListedFile>()
    const source = fileSet({root, paths: ['/'], exclude: []}, lab.programs)
    expect(expectOk(await source.list((file) => files.set(file.path, file)))).to.deep.equal([])
    return files
  }

  it('lists names that are not UTF-8, although the stat of uutils alters them', async () => {
    lab.wrap('stat', String.raw`$real "$@" | sed 's/\xfc/\xef\xbf\xbd/g'`)
    shell(String.raw`mkdir $'M\xfcnchen'; touch $'M\xfcnchen/day'`)
    expect(await list()).to.have.keys('/', '/M\u00FCnchen', '/M\u00FCnchen/day')
  })

  it('lists names that are options or operators of find', async () => {
    shell(`touch -- -delete '!' '(' , %p`)
    expect(await list()).to.have.keys('/', '/-delete', '/!', '/(', '/,', '/%p')
  })

  it('skips a file that vanishes during the listing, although uutils words that error differently', async () => {
    lab.wrap('stat', `{ $real "$@" 2>&1 >&3 | sed 's/$/ (os error 2)/' >&2; } 3>&1`)
    lab.wrap('tar', String.raw`$real "$@"; printf '%s\n' './gone\nnow' ./kept/gone`)
    shell('touch kept')
    expect(await list()).to.have.keys('/', '/kept')
  })

  it('gives unchanged files the fingerprints that existing backups store', async () => {
    shell('echo text >file; chmod 4750 file; mkdir folder; ln -s missing link; mkfifo fifo')
    const files = await list()
    const seconds = (nanoseconds: bigint): string => String(nanoseconds).replace(/\d{9}$/, '.$&')

    for (const name of ['/file', '/folder', '/link', '/fifo']) {
      const {ctimeNs, gid, ino, mode, mtimeNs, size, uid} = fs.lstatSync(root + name, {bigint: true})
      const stored = [ino, size, mode.toString(16), uid, gid, seconds(mtimeNs), seconds(ctimeNs)].join(' ')
      expect(files.get(name)?.fingerprint).to.equal(stored)
    }
  })
})
