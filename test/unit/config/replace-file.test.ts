import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import sinon from 'sinon'
import {replaceFile} from '../../../src/config/replace-file.js'

describe('atomic file writes', () => {
  let folder: string

  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-replace-'))
  })
  afterEach(() => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}))

  it('an atomic write replaces the file with a private one', () => {
    const file = path.join(folder, 'plan.json')
    fs.writeFileSync(file, 'old', {mode: 0o644})
    replaceFile(file, 'new', 'x')
    expect(fs.readFileSync(file, 'utf8')).to.equal('new')
    expect(fs.statSync(file).mode & 0o777).to.equal(0o600)
    expect(fs.readdirSync(folder)).to.deep.equal(['plan.json'])
  })

  it('an atomic write does not replace a device', () => {
    // A pipe stands for it: a fault would replace a device of this machine.
    const [pipe, link] = [path.join(folder, 'pipe'), path.join(folder, 'link')]
    execFileSync('mkfifo', [pipe])
    fs.symlinkSync(pipe, link)
    const reader = fs.openSync(pipe, 'r+')
    replaceFile(link, 'gone', 'x')
    expect(fs.statSync(link).isFIFO()).to.equal(true)
    expect(fs.readdirSync(folder)).to.deep.equal(['link', 'pipe'])
    fs.closeSync(reader)
  })

  describe('while another program has the file open', () => {
    const refusal = Object.assign(new Error('EPERM'), {code: 'EPERM', syscall: 'rename'})
    let file: string

    beforeEach(() => {
      file = path.join(folder, 'config.yaml')
      fs.writeFileSync(file, 'old')
      sinon.stub(process, 'platform').value('win32')
      sinon.stub(Atomics, 'wait')
    })
    afterEach(() => sinon.restore())

    it('an atomic write on Windows waits until a reader has closed the file', () => {
      sinon.stub(fs, 'renameSync').callThrough().onFirstCall().throws(refusal).onSecondCall().throws(refusal)
      replaceFile(file, 'new', 'x')
      expect(fs.readFileSync(file, 'utf8')).to.equal('new')
    })

    it('an atomic write on Windows gives up on a file that stays open, and leaves it intact', () => {
      sinon.stub(fs, 'renameSync').throws(refusal)
      expect(() => replaceFile(file, 'new', 'x')).to.throw('EPERM')
      expect(fs.readFileSync(file, 'utf8')).to.equal('old')
      expect(fs.readdirSync(folder)).to.deep.equal(['config.yaml'])
    })
  })

  it('an atomic write does not replace a folder', () => {
    expect(() => replaceFile(folder, 'text', 'x')).to.throw('EISDIR')
    expect(fs.existsSync(`${folder}.x.tmp`)).to.equal(false)
  })
})
