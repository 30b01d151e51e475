import {expect} from 'chai'
import sinon from 'sinon'
import {Programs} from '../../../../src/autopilot/core/programs/program.js'
import type {ScriptUpdate} from '../../../../src/autopilot/core/settings/update.js'
import {hostUpdater} from '../../../../src/autopilot/updates/hosts.js'
import {systemClock} from '../../../../src/domain/time/clock.js'
import {expectOk} from '../../../helpers/result.js'

const UPDATE: ScriptUpdate = {strategy: 'script', command: ['true'], undo: ['true'], restart: false, snapshot: true}
const RUNS = ['20260103-000000-aaaa', '20260102-000000-aaaa', '20260101-000000-aaaa']

/** Histories of a service, newest first, and the run that can be undone. */
const PAST: Readonly<Record<string, readonly [steps: readonly object[], run: string | undefined]>> = {
  nothing: [[], undefined],
  'an update, and one that found nothing': [
    [
      {kind: 'update', result: {updates: []}},
      {kind: 'update', result: {wayBack: 'undo'}},
    ],
    RUNS[1],
  ],
  'an update that was undone at once': [[{kind: 'update', result: {wayBack: {}, phase: 'rolledBack'}}], undefined],
  'an update that could not be undone': [[{kind: 'update', result: {wayBack: {}, phase: 'rollBack'}}], RUNS[0]],
  'a rollback': [
    [
      {kind: 'rollback', result: {wayBack: 'undo'}},
      {kind: 'update', result: {wayBack: 'undo'}},
    ],
    undefined,
  ],
  'a rollback that failed, and one that begins': [
    [
      {kind: 'rollback'},
      {kind: 'rollback', result: {wayBack: {}, phase: 'rollBack'}},
      {kind: 'update', result: {wayBack: 'undo'}},
    ],
    RUNS[2],
  ],
}

describe('host updates', () => {
  for (const [what, [steps, run]] of Object.entries(PAST)) {
    it(`a host update ${run === undefined ? 'cannot' : 'can'} be rolled back after ${what}`, async () => {
      const stepsOf = sinon.stub().returns(steps.map((step, index) => ({run: RUNS[index], ...step})))
      const needs = {programs: new Programs({}), state: {stepsOf}, timing: systemClock}
      const updater = (update: ScriptUpdate) => hostUpdater({name: 'wiki'}, update, needs, undefined)
      const found = expectOk(await updater(UPDATE).rollbackPoints())
      expect(found.map((update) => update.run)).to.deep.equal(run === undefined ? [] : [run])
      const {undo: _, ...forGood} = UPDATE
      expect(expectOk(await updater(forGood).rollbackPoints())).to.deep.equal([])
    })
  }
})
