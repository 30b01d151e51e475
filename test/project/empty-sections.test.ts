import fs from 'node:fs'
import {expect} from 'chai'
import {refuseEmptySections} from '../../scripts/docs/empty-sections.js'

describe('generated sections', () => {
  for (const [what, blocks] of Object.entries({
    'a heading at the end': ['## Keys'],
    'a heading before its sibling': ['## Keys', '## Flags', 'Text.'],
    'a table without rows': ['## Keys', 'Text.', '| Key | Type |\n| --- | --- |'],
    'a code block without code': ['## Keys', '```text\n\n```'],
    'a list without items': ['## Keys', 'Text.', ''],
  })) {
    it(`a generated page is refused if it has ${what}`, () => {
      expect(() => refuseEmptySections('a.md', ['# Page', ...blocks])).to.throw('a.md has an empty section: ## Keys')
    })
  }

  it('a generated section may consist of subsections', () => {
    refuseEmptySections('a.md', ['# Page', '## Keys', '### Backups', '| Key |\n| --- |\n| root |'])
  })

  it('the guard for JSON results lists the keys of error details', () => {
    const [, keys] = fs.readFileSync('docs/json-results.txt', 'utf8').split('The details of an error: object\n')
    expect(keys?.split('\n')).to.include.members(['  .exitCode?', '  .reason?'])
  })
})
