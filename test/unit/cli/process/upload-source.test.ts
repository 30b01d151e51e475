import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import type {InputStream, Runtime} from '../../../../src/cli/process/runtime.js'
import {
  PIECE_BYTES,
  uploadSource,
  type SourceOptions,
  type UploadSource,
} from '../../../../src/cli/process/upload-source.js'
import {ConfigFolder} from '../../../helpers/cli/config-folder.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('uploads from stdin', () => {
  let folder: ConfigFolder
  let before: string | undefined

  beforeEach(() => {
    folder = new ConfigFolder()
    before = process.env['TMPDIR']
    process.env['TMPDIR'] = folder.path
  })
  afterEach(() => {
    if (before === undefined) delete process.env['TMPDIR']
    else process.env['TMPDIR'] = before

    folder.remove()
  })

  const pipe = async function* (error?: Error): AsyncGenerator<string> {
    yield 'text'
    if (error !== undefined) throw error

    yield ' more'
  }

  const open = (stdin: AsyncIterable<string> & Partial<InputStream>, options: Partial<SourceOptions> = {}) =>
    uploadSource({cwd: folder.path, stdin} as unknown as Runtime, '-', {
      signal: new AbortController().signal,
      ...options,
    })

  it('stdin is buffered in a private file, and can be read again', async () => {
    const source = expectOk(await open(pipe()))
    expect(source).to.include({sizeBytes: 9, repeatable: true})
    expect(fs.readdirSync(folder.path)).to.deep.equal([])
    for (let time = 0; time < 2; time++) {
      let text = ''
      for await (const piece of source.pieces()) text += Buffer.from(piece).toString()

      expect(text).to.equal('text more')
    }

    await source.close()
  })

  it('stdin is streamed if its size is known', async () => {
    expect(expectOk(await open(pipe(), {sizeBytes: 9}))).to.include({sizeBytes: 9, repeatable: false})
    folder.write('disk.iso', '12345')
    const fd = fs.openSync(path.join(folder.path, 'disk.iso'), 'r')
    expect(expectOk(await open(Object.assign(pipe(), {fd})))).to.include({sizeBytes: 5, repeatable: false})
    fs.closeSync(fd)
  })

  it('a read error surfaces at the read, not while the previous chunk is sent', async () => {
    const large = async function* () {
      yield 'x'.repeat(3 * PIECE_BYTES)
    }

    const source = expectOk(await open(large()))
    const pieces = source.pieces()[Symbol.asyncIterator]()
    await pieces.next()
    await source.close()
    const unhandled: unknown[] = []
    const note = (error: unknown) => unhandled.push(error)
    process.on('unhandledRejection', note)
    expect((await pieces.next()).value).to.have.length(PIECE_BYTES)
    await new Promise(setImmediate)
    process.off('unhandledRejection', note)
    expect(unhandled).to.deep.equal([])
    const failed: unknown = await pieces.next().catch((error: unknown) => error)
    expect(failed).to.include({code: 'EBADF'})
  })

  it('a failed buffer leaves no file behind', async () => {
    const full = Object.assign(new Error('full'), {code: 'ENOSPC'})
    expect(expectErr(await open(pipe(full))).kind).to.equal('no-capacity')
    expect(expectErr(await open(pipe(new Error('broken')))).message).to.equal('cannot read stdin: broken')
    expect(expectErr(await open(pipe(), {signal: AbortSignal.abort()})).kind).to.equal('interrupted')
    expect(fs.readdirSync(folder.path)).to.deep.equal([])
  })

  it('buffering stdin prints a note about the space that it needs', async () => {
    const folders: string[] = []
    const onSpool = (where: string) => void folders.push(where)
    await expectOk(await open(pipe(), {onSpool})).close()
    await expectOk(await open(pipe(), {onSpool, sizeBytes: 9})).close()
    expect(folders).to.deep.equal([folder.path])
    expect(expectErr(await open(Object.assign(pipe(), {isTTY: true}))).message).to.equal('no data on stdin')
  })
})

describe('uploads from files', () => {
  let folder: ConfigFolder
  beforeEach(() => {
    folder = new ConfigFolder()
    folder.write('disk.iso', '12345')
  })
  afterEach(() => folder.remove())

  const open = (file: string, sizeBytes?: number) =>
    uploadSource({cwd: folder.path} as Runtime, file, {signal: new AbortController().signal, sizeBytes})
  const textOf = async (source: UploadSource) => {
    const pieces: Uint8Array[] = []
    for await (const piece of source.pieces()) pieces.push(Buffer.from(piece))

    await source.close()
    return Buffer.concat(pieces).toString()
  }

  it('a file is uploaded directly, with or without a given size', async () => {
    for (const size of [undefined, 5]) {
      const source = expectOk(await open('disk.iso', size))
      expect(source).to.include({sizeBytes: 5, repeatable: true})
      expect(await textOf(source)).to.equal('12345')
    }
  })

  it('a named pipe can be uploaded', async () => {
    const pipe = path.join(folder.path, 'pipe')
    execFileSync('mkfifo', [pipe])
    const [source] = await Promise.all([open('pipe', 4), fs.promises.writeFile(pipe, 'text')])
    expect(expectOk(source)).to.include({sizeBytes: 4, repeatable: false})
    expect(await textOf(expectOk(source))).to.equal('text')
  })

  it('other file types cannot be uploaded', async () => {
    const why = async (file: string, size?: number) => {
      const {kind, message} = expectErr(await open(file, size))
      return [kind, message]
    }

    expect(await why('disk.iso', 4)).to.deep.equal(['usage', '"disk.iso" has 5 bytes, but --size is 4'])
    expect(await why('.')).to.deep.equal(['usage', '"." is a folder'])
    expect(await why('none')).to.deep.equal(['not-found', 'cannot read "none": ENOENT'])
    expect(await why('disk.iso/x')).to.deep.equal(['usage', 'cannot read "disk.iso/x": ENOTDIR'])
  })
})
