import {expect} from 'chai'
import {changeText, settingsFrom} from '../../../../src/cli/storage/set-input.js'
import type {StorageDefinition} from '../../../../src/domain/storage/definition.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const NO_FLAGS = {'all-nodes': false, 'password-stdin': false} as Parameters<typeof settingsFrom>[0]
const nas: StorageDefinition = {
  storage: 'nas',
  type: 'nfs',
  content: ['iso'],
  shared: true,
  enabled: true,
  options: {server: '192.0.2.1'},
}

describe('the settings of a storage', () => {
  it('storage settings from flags and pairs are converted for the API', () => {
    const flags = {...NO_FLAGS, content: 'iso, images', 'all-nodes': true, unset: ['options,nodes']}
    const pairs = {server: 'yes', 'create-subdirs': 'Yes', mkdir: 'off', sparse: 'true', krbd: '1'}
    expect(expectOk(settingsFrom(flags, pairs))).to.deep.equal({
      values: {server: 'yes', 'create-subdirs': '1', mkdir: '0', sparse: '1', krbd: '1', content: 'iso,images'},
      add: {},
      remove: ['options', 'nodes'],
    })
  })

  it('a storage change may consist of only a secret', () => {
    for (const flags of [{'password-stdin': true}, {'password-file': 'x'}, {'keyring-file': 'x'}]) {
      expect(expectOk(settingsFrom({...NO_FLAGS, ...flags}, {}))).to.deep.equal({values: {}, add: {}, remove: []})
    }
  })

  for (const [pairs, hint] of [
    [{}, '--content'],
    [{keyring: 'x'}, '--keyring-file'],
    [{password: 'x'}, '--password-stdin'],
    [{disable: '1'}, 'storage disable'],
    [{nodes: 'a'}, '--nodes'],
    [{delete: 'prune-backups'}, '--unset'],
  ] as const) {
    it(`the storage settings ${JSON.stringify(pairs)} are rejected: ${hint}`, () => {
      expect(expectErr(settingsFrom(NO_FLAGS, pairs)).hint).to.contain(hint)
    })
  }

  it('changed storage settings are shown with their previous values', () => {
    const preview = {action: 'set', storage: 'nas'} as const
    expect(changeText(nas, {...preview, parameters: {server: 'x', options: 'vers=4'}, remove: ['content']})).to.equal(
      [
        ...['would change storage "nas"', '  server: 192.0.2.1 -> x', '  options: not set -> vers=4'],
        '  content: iso -> not set',
      ].join('\n'),
    )
    expect(changeText(nas, {...preview, parameters: {}, remove: []})).to.equal('storage "nas": no changes')
  })
})
