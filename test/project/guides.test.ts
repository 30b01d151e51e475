import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'

/** Terms of the backup model that users should not need. "Replication" and `.homelab-displaced` are real names. */
const INTERNAL_TERM = /\b(?:replicas?|receipts?|baselines?|(?<!\.homelab-)displaced)\b/gi

/** Scripts rely on the names and values of JSON fields, so their generated lists keep such terms. */
const JSON_FIELDS = /\*\*Json fields\*\*\n\n```[^`]*```|^ {2}\.\S+: .*/gm

function pagesIn(folder: string): string[] {
  return fs
    .readdirSync(folder, {recursive: true, encoding: 'utf8'})
    .filter((name) => name.endsWith('.md'))
    .map((name) => path.join(folder, name))
}

describe('the user documentation', () => {
  it('the guides and the reference avoid the internal terms of the backup model', () => {
    const folders = ['docs/getting-started', 'docs/guides', 'docs/reference']
    const pages = ['docs/troubleshooting.md', ...folders.flatMap((folder) => pagesIn(folder))]
    const found = pages.flatMap((page) => {
      const terms = fs.readFileSync(page, 'utf8').replaceAll(JSON_FIELDS, '').match(INTERNAL_TERM) ?? []
      return terms.map((term) => `${page}: ${term}`)
    })
    expect(found).to.deep.equal([])
  })
})
