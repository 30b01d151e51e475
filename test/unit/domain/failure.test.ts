import {expect} from 'chai'
import {EXIT_CODES, exitCodeTable} from '../../../src/domain/failure.js'

/** What scripts rely on. A kind that has shipped keeps its code. */
const CONTRACT: Record<number, string> = {
  1: 'unexpected differences',
  2: 'usage invalid-parameter',
  3: 'unreachable certificate-changed certificate-untrusted protocol-error',
  4: 'authentication permission',
  5: 'not-found',
  6: 'conflict already-exists ambiguous-name vmid-conflict locked digest-changed',
  7: 'task-failed',
  8: 'refused no-quorum no-capacity node-offline protected not-supported warnings-as-errors',
  9: 'partial',
  10: 'check-failed',
  11: 'rolled-back',
  12: 'outcome-unknown rollback-failed upgrade-stopped',
  78: 'config-invalid',
  124: 'timeout',
  127: 'command-not-found',
  130: 'interrupted',
  143: 'terminated',
}

describe('exit codes', () => {
  it('the exit codes match the CLI contract', () => {
    const codes = Object.fromEntries(exitCodeTable().map(({code, kinds}) => [code, kinds.join(' ')]))
    expect(codes).to.deep.equal({0: '', ...CONTRACT})
  })

  it('describes every code that a failure can end with, once', () => {
    const codes = exitCodeTable().map(({code}) => code)
    expect(codes).to.deep.equal([...new Set(codes)].sort((a, b) => a - b))
    expect(codes).to.include.members(Object.values(EXIT_CODES))
  })

  it('lists every kind under its code', () => {
    const listed = exitCodeTable().flatMap(({code, kinds}) => kinds.map((kind) => [kind, code]))
    expect(Object.fromEntries(listed)).to.deep.equal(EXIT_CODES)
  })
})
