import {expect} from 'chai'
import * as fc from 'fast-check'
import {rowFrom, type Row} from '../../../../../src/domain/resource/firewall/items.js'
import {ruleEdits, type RuleEdit} from '../../../../../src/domain/resource/firewall/rule-edits.js'
import {mergedRule, movedRules} from '../../../../../src/simulator/firewall/rules.js'

const PORTS = ['1', '2', '3']
const rule = (dport: string, more: Row = {}): Row => rowFrom({action: 'ACCEPT', enable: '1', dport, ...more})

const anyRules = fc.array(
  fc
    .record({
      action: fc.constantFrom('ACCEPT', 'DROP'),
      dport: fc.constantFrom('', ...PORTS),
      enable: fc.constantFrom('0', '1', '1'),
      comment: fc.constantFrom('', 'note'),
    })
    .map(rowFrom),
  {maxLength: 6},
)

/** Changes a list as the server does. */
function edited(rules: readonly Row[], {method, parameters, position}: RuleEdit): readonly Row[] {
  if (method === 'post') return [parameters, ...rules]
  if (method === 'delete') return rules.toSpliced(position, 1)
  if (parameters['moveto'] !== undefined) return movedRules(rules, position, Number(parameters['moveto']))
  return rules.with(position, rowFrom(mergedRule(rules[position]!, parameters, parameters['delete']?.split(','))))
}

const verdict = (rules: readonly Row[], port: string) =>
  rules.find(({dport = port, enable}) => enable === '1' && dport === port)?.['action']

describe('the edits of a list of firewall rules', () => {
  it('during rule edits, every packet is treated as by the old or the new list', async () => {
    await fc.assert(
      fc.property(anyRules, anyRules, (present, wanted) => {
        let rules: readonly Row[] = present
        for (const edit of ruleEdits(present, wanted)) {
          expect(edit.expected).to.deep.equal(rules)
          rules = edited(rules, edit)
          for (const port of PORTS) {
            expect(verdict(rules, port)).to.be.oneOf([verdict(present, port), verdict(wanted, port)])
          }
        }

        expect(rules).to.deep.equal(wanted)
      }),
      {numRuns: 300, seed: 1},
    )
  })

  it('rule edits keep the rules that both lists have in the same order', () => {
    const edits = ruleEdits([rule('1'), rule('2'), rule('3')], [rule('1'), rule('3', {comment: 'note'})])
    expect(edits.map(({method, position}) => `${method} ${position}`)).to.deep.equal(['put 2', 'delete 1'])
  })
})
