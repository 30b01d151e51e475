import {expect} from 'chai'
import {failure} from '../../../../src/domain/failure.js'
import type {Export, Exported} from '../../../../src/services/resource/export.js'
import {changesSince, EXPORT_INDEX, exportFiles, parseExport} from '../../../../src/services/resource/stored-export.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

function group(id: string, comment = ''): Exported {
  const document = {kind: 'group', name: id, comment}
  return {kind: 'group', id, title: `group ${id}`, document, secrets: [], hasPending: false}
}

const complete = (...resources: Exported[]): Export => ({resources, unreadable: []})
const stored = (exported: Export) => expectOk(parseExport(exportFiles(exported)))
const actions = (...args: Parameters<typeof changesSince>) =>
  changesSince(...args).map(({action, title}) => `${title}: ${action}`)

describe('a stored export', () => {
  it('reads back values that YAML could take for other types', () => {
    const values = ['on', '0900', '1e3', 'null', '2026-01-31', 'a\r\n b \n\n', '*x', '\u001B[2J', ' #']
    const exported = complete(...values.map((value, index) => group(`g${index}`, value)))
    expect(changesSince(stored(exported), exported).filter(({action}) => action !== 'none')).to.deep.equal([])
  })

  it('reports a resource as unknown if the login could not list its kind', () => {
    const denied = {resources: [], unreadable: [{kind: 'group', failure: failure('permission', 'denied')}]}
    const unknown = ['group a: unknown', 'group list: unknown']
    expect(actions(stored(complete(group('a'))), denied)).to.deep.equal(unknown)
    expect(actions(stored(denied), complete(group('a')))).to.deep.equal(unknown)
    expect(actions(stored(denied), denied)).to.deep.equal(['group list: unknown'])
  })

  it('does not report the kinds of a newer version as created', () => {
    expect(actions({...stored(complete()), kinds: []}, complete(group('a')))).to.deep.equal(['group a: unknown'])
  })

  const forgeries: Record<string, readonly [file: string, text: string]> = {
    'an index that is no JSON': [EXPORT_INDEX, '{'],
    'an index with wrong types': [EXPORT_INDEX, '{"kinds":[],"resources":[{"file":{}}],"unreadable":[]}'],
    'an empty file': ['groups/a.yaml', ''],
    'YAML aliases': ['groups/a.yaml', 'a: &a [1]\nb: *a'],
    'endless nesting': ['groups/a.yaml', `a: ${'{a: '.repeat(20_000)}1${'}'.repeat(20_000)}`],
  }
  for (const [name, [file, text]] of Object.entries(forgeries)) {
    it(`refuses an export with ${name}`, () => {
      const files = exportFiles(complete(group('a'))).set(file, text)
      expect(expectErr(parseExport(files)).kind).to.equal('check-failed')
    })
  }
})
