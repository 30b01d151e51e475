import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {Readable} from 'node:stream'
import {expect} from 'chai'
import {localSink, localSource} from '../../../../src/cli/process/local-file.js'
import type {Runtime} from '../../../../src/cli/process/runtime.js'
import {ConfigFolder} from '../../../helpers/cli/config-folder.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('local files', () => {
  let folder: ConfigFolder
  let printed: string
  let runtime: Runtime

  beforeEach(() => {
    folder = new ConfigFolder()
    printed = ''
    runtime = {
      cwd: folder.path,
      random: () => 0.5,
      stdin: Readable.from(['typed']),
      stdout: {isTTY: false, write: (bytes: Uint8Array) => void (printed += Buffer.from(bytes).toString())},
    } as unknown as Runtime
  })

  afterEach(() => folder.remove())

  const read = async (file: string) => {
    const source = await localSource(runtime, file)
    if (source.isErr()) return source.error.kind

    let text = ''
    for await (const bytes of source.value.bytes) text += Buffer.from(bytes).toString()
    return [source.value.name, text]
  }

  const names = () => fs.readdirSync(folder.path).sort()

  it('local files are read by name, and stdin as -', async () => {
    folder.write('a/b.txt', 'text')
    expect(await read('a/b.txt')).to.deep.equal(['b.txt', 'text'])
    expect(await read('-')).to.deep.equal([undefined, 'typed'])
    expect([await read('a'), await read('none')]).to.deep.equal(['usage', 'not-found'])
  })

  it('a local file is replaced atomically, and keeps its mode', async () => {
    const old = folder.write('old', 'old', 0o640)
    const {path: to, sink} = expectOk(await localSink(runtime, 'old', 'x'))
    await sink.write(Buffer.from('new '))
    await sink.write(Buffer.from('text'))
    expect([to, fs.readFileSync(old, 'utf8')]).to.deep.equal([old, 'old'])
    expect((await sink.commit()).isOk()).to.equal(true)
    expect([fs.readFileSync(old, 'utf8'), fs.statSync(old).mode & 0o777]).to.deep.equal(['new text', 0o640])
    expect(names()).to.deep.equal(['old'])
  })

  it('a local file is unchanged after a failure', async () => {
    folder.write('old', 'old')
    const {sink} = expectOk(await localSink(runtime, 'old', 'x'))
    await sink.write(Buffer.from('new'))
    await sink.discard()
    expect([names(), folder.read('old')]).to.deep.equal([['old'], 'old'])
  })

  it('a file that is written to a folder gets the name of its source', async () => {
    fs.mkdirSync(path.join(folder.path, 'to'))
    folder.write('to/source', 'old', 0o600)
    const {path: to, sink} = expectOk(await localSink(runtime, 'to', 'source'))
    await sink.write(Buffer.from('new'))
    await sink.commit()
    expect([to, folder.read('to/source')]).to.deep.equal([path.join(folder.path, 'to/source'), 'new'])
  })

  it('pipes can be written to, and stdout is -', async () => {
    // Not a device of this machine: a fault would replace it.
    const pipe = path.join(folder.path, 'pipe')
    execFileSync('mkfifo', [pipe])
    const reader = fs.openSync(pipe, 'r+')
    const {sink} = expectOk(await localSink(runtime, pipe, 'x'))
    await sink.write(Buffer.from('new'))
    expect((await sink.commit()).isOk()).to.equal(true)
    expect(fs.statSync(pipe).isFIFO()).to.equal(true)
    fs.closeSync(reader)
    const screen = expectOk(await localSink(runtime, '-', 'x'))
    await screen.sink.write(Buffer.from('shown'))
    await screen.sink.discard()
    expect([(await screen.sink.commit()).isOk(), screen.path, printed]).to.deep.equal([true, '-', 'shown'])
    expect(expectErr(await localSink(runtime, 'none/there', 'x')).kind).to.equal('usage')
  })
})
