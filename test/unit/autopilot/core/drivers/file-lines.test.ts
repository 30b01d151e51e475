import {Readable} from 'node:stream'
import {expect} from 'chai'
import {fileCollector} from '../../../../../src/autopilot/core/drivers/destination.js'
import {fileLines, type PathTest} from '../../../../../src/autopilot/core/drivers/file-lines.js'
import {toText} from '../../../../../src/autopilot/core/programs/tar-format.js'

async function keptPaths(entries: readonly object[], isWanted?: PathTest, chunkBytes = 1): Promise<string[]> {
  const list = Buffer.from(entries.map((entry) => `${JSON.stringify(entry)}\n`).join(''))
  const chunks = Array.from({length: Math.ceil(list.length / chunkBytes)}, (_, index) =>
    list.subarray(index * chunkBytes, (index + 1) * chunkBytes),
  )
  const paths: string[] = []
  for await (const lines of fileLines(Readable.from(chunks), isWanted)) {
    paths.push(...lines.map((line) => (JSON.parse(toText(line)) as {path: string}).path))
  }

  return paths
}

describe('the lines of a stored file list', () => {
  it('of a folder are all found, wherever the chunks end', async () => {
    const others = Array.from({length: 12}, (_, index) => ({path: `/other/${index}`}))
    const special = [
      {path: '/Fotos/März/a'},
      {path: '/say "hi"/b'},
      {path: '/linked', inode: '1:2'},
      {path: '/Fotos/März'},
    ]
    const entries = special.flatMap((entry) => [...others, entry])
    const {isWanted} = fileCollector({paths: ['/Fotos/März', '/say "hi"']})

    for (let chunkBytes = 1; chunkBytes < 300; chunkBytes += 7) {
      expect(await keptPaths(entries, isWanted, chunkBytes)).to.deep.equal(special.map(({path}) => path))
    }
  })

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
