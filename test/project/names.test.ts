import {readdirSync, readFileSync} from 'node:fs'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'

const ROOT = fileURLToPath(new URL('../../', import.meta.url))
const DECLARATION = /^(export )?(?:async |abstract )*(?:function\*?|class|interface|type|const) (\w+)/gm

/** Returns the source files that declare each top-level name. The simulator uses the terms of Proxmox instead. */
function filesByName(which: 'all' | 'exported'): Map<string, Set<string>> {
  const sources = readdirSync(`${ROOT}src`, {recursive: true, encoding: 'utf8'})
  const files = new Map<string, Set<string>>()
  for (const file of sources.filter((name) => /\.tsx?$/.test(name) && !name.startsWith('simulator'))) {
    for (const [, exported, name = ''] of readFileSync(`${ROOT}src/${file}`, 'utf8').matchAll(DECLARATION)) {
      if (which === 'all' || exported !== undefined) files.set(name, (files.get(name) ?? new Set<string>()).add(file))
    }
  }

  return files
}

describe('the names in the source code', () => {
  it('a search for a shared rule finds nothing else with its name', () => {
    const page = readFileSync(`${ROOT}ARCHITECTURE.md`, 'utf8')
    const table = page.slice(page.indexOf('## Shared rules'), page.indexOf('## Rules to know'))
    const cells = table.split('\n').map((row) => row.split('|')[2] ?? '')
    const rules = new Set([...cells.join(' ').matchAll(/`(\w+)/g)].map(([, name]) => name))
    expect(rules.size).to.be.above(20)

    const ambiguous = [...filesByName('all')].filter(([name, files]) => rules.has(name) && files.size > 1)
    expect(ambiguous, 'Call the shared rule, or choose another name').to.deep.equal([])
  })

  it('no name is exported by three files', () => {
    const ambiguous = [...filesByName('exported')].filter(([, files]) => files.size >= 3)
    expect(ambiguous, 'Say in the name what each of them is about').to.deep.equal([])
  })
})
