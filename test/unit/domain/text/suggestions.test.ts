import {expect} from 'chai'
import {homelab, prose, runOn} from '../../../../src/domain/text/advice.js'
import {jsonOutput} from '../../../../src/domain/text/suggestions.js'

describe('suggestions in JSON', () => {
  it('a nested failure lists each command of its hint, in order', () => {
    const hint = prose`Run ${homelab`context use ${'a b'}`}, or ${runOn('node', 'pve1')`sync && dmesg | tail`}`
    expect(jsonOutput({results: [{error: {hint}}]}).results[0]?.error).to.deep.equal({
      hint: "Run homelab context use 'a b', or sync && dmesg | tail",
      suggestions: [
        {words: ['homelab', 'context', 'use', 'a b'], place: 'this-computer', command: "homelab context use 'a b'"},
        {words: ['sync'], place: 'node', host: 'pve1', command: 'sync'},
        {
          words: ['sh', '-c', 'dmesg | tail'],
          place: 'node',
          host: 'pve1',
          command: 'dmesg | tail',
          needsPrevious: true,
        },
      ],
    })
  })

  it('neither a string nor a warning becomes a suggestion', () => {
    const output = jsonOutput({fix: 'homelab doctor', warnings: [homelab`top`]})
    expect(output).to.deep.equal({fix: 'homelab doctor', warnings: ['homelab top']})
  })

  it('a list without advice is not copied', () => {
    const rows = [{name: 'db', tags: ['prod']}]
    expect(jsonOutput(rows)).to.equal(rows)
  })
})
