import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'

const root = fileURLToPath(new URL('../..', import.meta.url))

/** These check a rule across all sources, or a tool outside of them. */
const WITHOUT_SOURCE = ['hostile-hints', 'linear-time', 'network-guard', 'reference', 'remote-access']

function hasSource(name: string): boolean {
  return ['', '.ts', '.tsx'].some((extension) => fs.existsSync(path.join(root, 'src', name + extension)))
}

describe('the layout of the tests', () => {
  it('a unit test has the path of a source file or folder', () => {
    const names = fs
      .readdirSync(path.join(root, 'test/unit'), {recursive: true, encoding: 'utf8'})
      .filter((file) => file.endsWith('.test.ts'))
      .map((file) => file.slice(0, file.indexOf('.')))
    expect(
      names.filter((name) => !hasSource(name)),
      'move each test to the path of its source',
    ).to.have.members(WITHOUT_SOURCE)
  })

  for (const folder of ['test', 'test/integration']) {
    it(`${folder} contains only folders`, () => {
      const entries = fs.readdirSync(path.join(root, folder), {withFileTypes: true})
      const files = entries.filter((entry) => entry.isFile() && !entry.name.startsWith('.'))
      expect(files.map(({name}) => name)).to.deep.equal([])
    })
  }
})
