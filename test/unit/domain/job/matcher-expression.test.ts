import {expect} from 'chai'
import {compactExpression, matchExpression, type Match} from '../../../../src/domain/job/matcher-expression.js'

const FIELDS = new Map([['type', 'vzdump']])
const yes = {match: {type: 'field', field: 'type', values: ['fencing', 'vzdump']}}
const no = {match: {type: 'severity', severities: ['info']}}
const weekends = {match: {type: 'calendar', schedule: 'sat,sun 10-14'}}
const typeLike = (regex: string) => ({match: {type: 'field', field: 'type', regex}})
const future = {match: {type: 'weather'}}

const CASES: readonly (readonly [unknown, Match])[] = [
  [{'all-of': []}, true],
  [{'any-of': []}, false],
  [{'one-of': []}, false],
  [{'one-of': [yes, no]}, true],
  [{'one-of': [yes, yes, future]}, false],
  [{'one-of': [yes, future]}, 'unknown'],
  [{'all-of': [no, future]}, false],
  [{'all-of': [weekends, future]}, 'unknown'],
  [{'any-of': [yes, future]}, true],
  [{not: no}, true],
  [{not: weekends}, 'maybe'],
  [{not: future}, 'unknown'],
  [{match: {type: 'field', field: 'pool', values: ['lab']}}, false],
  [typeLike('^vz'), true],
  [typeLike('^(fencing|replication)$'), false],
  [{not: typeLike('vz.*')}, false],
  [typeLike('(.*)*x'), 'unknown'],
  [typeLike('.*.*.*.*x'), 'unknown'],
  [typeLike('(vz'), 'unknown'],
  [{match: {type: 'field', field: 'pool', regex: '.*'}}, false],
  [null, 'unknown'],
]

describe('matcher expressions', () => {
  for (const [node, expected] of CASES) {
    it(`${JSON.stringify(node)} is ${expected} for a failed backup`, () => {
      expect(matchExpression(JSON.stringify(node), FIELDS)).to.equal(expected)
    })
  }

  it('an expression that is invalid or too deep is unknown', () => {
    const deep = `${'{"not":'.repeat(20_000)}{"constant":true}${'}'.repeat(20_000)}`
    expect([matchExpression('{', FIELDS), matchExpression(deep, FIELDS)]).to.deep.equal(['unknown', 'unknown'])
  })

  it('white space in an expression counts only inside strings', () => {
    expect(compactExpression('{ "schedule":\n "sat 10-14" }')).to.equal('{"schedule":"sat 10-14"}')
  })
})
