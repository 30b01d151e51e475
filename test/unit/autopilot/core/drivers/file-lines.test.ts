import {Readable} from 'node:stream'
import {expect} from 'chai'
import {fileLines, type PathTest} from '../../../../../src/autopilot/core/drivers/file-lines.js'
import {toText} from '../../../../../src/autopilot/core/programs/tar-format.js'

async function keptPaths(entries: readonly object[], isWanted?: PathTest): Promise<string[]> {
  const list = Buffer.from(entries.map((entry) => `${JSON.stringify(entry)}\n`).join(''))
  const singleBytes = Readable.from([...list].map((byte) => Buffer.of(byte)))
  const paths: string[] = []
  for await (const line of fileLines(singleBytes, isWanted)) {
    const {path} = JSON.parse(toText(line)) as {path: string}
    paths.push(path)
  }

  return paths
}

describe('the lines of a stored file list', () => {
  it('are all read without a test', async () => {
    expect(await keptPaths([{path: '/a'}, {path: '/b'}])).to.deep.equal(['/a', '/b'])
  })

  it('leave out unwanted paths', async () => {
    expect(await keptPaths([{path: '/a'}, {path: '/b'}], (path) => path === '/b')).to.deep.equal(['/b'])
  })

  for (const wanted of ['/Köln/写真.jpg', '/say "cheese"', '/back\\slash', '/line\nbreak']) {
    it(`keep the wanted path ${JSON.stringify(wanted)}`, async () => {
      expect(await keptPaths([{path: '/a'}, {path: wanted}], (path) => path === wanted)).to.deep.equal([wanted])
    })
  }

  it('keep an entry that does not start with its path', async () => {
    expect(await keptPaths([{type: 'file', path: '/a'}], (path) => path === '/a')).to.deep.equal(['/a'])
  })

  it('keep the other names of a hard-linked file', async () => {
    const entries = [{path: '/a', inode: '1 7'}, {path: '/b'}, {path: '/c', inode: '1 7'}]
    expect(await keptPaths(entries, (path) => path === '/c')).to.deep.equal(['/a', '/c'])
  })
})
