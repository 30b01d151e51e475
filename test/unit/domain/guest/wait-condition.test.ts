import {expect} from 'chai'
import type {CurrentGuestStatus} from '../../../../src/domain/guest/current-status.js'
import {
  checkConditions,
  checkConditionByStatus,
  parseWaitCondition,
  type WaitCondition,
} from '../../../../src/domain/guest/wait-condition.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const condition = (text: string): WaitCondition => expectOk(parseWaitCondition(text))
const now = (fields: Partial<CurrentGuestStatus> = {}): CurrentGuestStatus => ({
  status: 'running',
  template: false,
  haManaged: false,
  agentEnabled: true,
  ...fields,
})

describe('wait conditions', () => {
  it('parses wait conditions', () => {
    expect(condition('running')).to.deep.equal({text: 'running', kind: 'running'})
    expect(condition('tcp:22')).to.deep.equal({text: 'tcp:22', kind: 'tcp', port: 22})
    expect(condition('http:/health')).to.deep.include({kind: 'http', scheme: 'http', path: '/health'})
    expect(condition('http:/health')).not.to.have.property('port')
    expect(condition('https:8443/a?b=c')).to.deep.include({scheme: 'https', port: 8443, path: '/a?b=c'})
    expect(condition('http:8080')).to.deep.include({port: 8080, path: '/'})
    expect(condition('https://app.lan/x')).to.deep.include({kind: 'url', url: 'https://app.lan/x'})
  })

  for (const text of [
    '',
    'run',
    'tcp',
    'tcp:',
    'tcp:0',
    'tcp:65536',
    'tcp:ssh',
    'http:',
    'http:x',
    'https://',
    'ip5',
  ]) {
    it(`refuses the condition "${text}", and lists the valid ones`, () => {
      const failed = expectErr(parseWaitCondition(text))
      expect(failed.kind).to.equal('usage')
      expect(failed.message).to.contain(`"${text}"`)
      expect(failed.hint).to.contain('running, stopped, agent').and.to.contain('tcp:PORT')
    })
  }

  it('a mistyped condition gets a suggestion', () => {
    expect(expectErr(parseWaitCondition('runnning')).hint).to.match(/^did you mean running\?/)
  })

  it('a condition with a password is refused without printing it', () => {
    const failed = expectErr(parseWaitCondition('https://me:hunter2@app.lan/'))
    expect(failed.kind).to.equal('usage')
    expect(JSON.stringify(failed)).not.to.contain('hunter2')
  })

  it('conditions that a container can never meet are refused', () => {
    for (const text of ['agent', 'cloud-init']) {
      const failed = expectErr(checkConditions([condition('running'), condition(text)], 'lxc', false))
      expect(failed.kind).to.equal('not-supported')
      expect(failed.message).to.contain(text)
      expect(checkConditions([condition(text)], 'qemu', false).isOk()).to.equal(true)
    }
  })

  it('conflicting conditions are refused, unless any one is enough', () => {
    const both = [condition('stopped'), condition('tcp:22')]
    expect(expectErr(checkConditions(both, 'qemu', false)).kind).to.equal('usage')
    expect(checkConditions(both, 'qemu', true).isOk()).to.equal(true)
    expect(checkConditions([condition('stopped'), condition('lock-free')], 'qemu', false).isOk()).to.equal(true)
  })

  it("conditions are evaluated from the guest's state where possible", () => {
    const state = (text: string, fields?: Partial<CurrentGuestStatus>) =>
      checkConditionByStatus(condition(text), now(fields))?.state
    expect(state('running')).to.equal('met')
    expect(state('running', {status: 'paused'})).to.equal('pending')
    expect(state('stopped')).to.equal('pending')
    expect(state('stopped', {status: 'stopped'})).to.equal('met')
    expect(state('lock-free')).to.equal('met')
    expect(state('lock-free', {lock: 'backup'})).to.equal('pending')
    expect(state('agent')).to.equal(undefined)
    expect(state('agent', {status: 'stopped'})).to.equal('pending')
    expect(state('tcp:22', {status: 'stopped'})).to.equal('pending')
    expect(state('https://app.lan/', {status: 'stopped'})).to.equal(undefined)
  })

  it('conditions that need the agent fail without it', () => {
    const state = (text: string) => checkConditionByStatus(condition(text), now({agentEnabled: false}))?.state
    for (const text of ['agent', 'cloud-init', 'ip4', 'ip6']) expect(state(text), text).to.equal('impossible')

    // A static address of the configuration may do.
    expect(state('tcp:22')).to.equal(undefined)
  })

  it('conditions that need a running guest fail for a template', () => {
    const state = (text: string) =>
      checkConditionByStatus(condition(text), now({template: true, status: 'stopped'}))?.state
    expect(state('running')).to.equal('impossible')
    expect(state('stopped')).to.equal('met')
    expect(state('lock-free')).to.equal('met')
  })
})
