import {expect} from 'chai'
import type {StepRow} from '../../../../../src/autopilot/core/runs/history.js'
import {stepOutput} from '../../../../../src/autopilot/core/runs/output.js'

const TIME = '2026-01-02T03:04:05Z'

const RESULTS: Record<string, (dated: object) => object> = {
  'a backup': (dated) => ({backup: 'a', ...dated, sizeBytes: 1}),
  'a guest restore': (dated) => ({source: dated, vmid: 100, safetyCopy: dated}),
  'an interrupted restore': (dated) => ({from: {id: 'a', time: 1}, restored: {source: dated}}),
  'a recovery': (dated) => ({plan: {bundle: dated, services: []}}),
}

describe('stepOutput', () => {
  for (const [kind, resultWith] of Object.entries(RESULTS)) {
    it(`renames only the times of backups in ${kind}, and keeps the order of the fields`, () => {
      const step = {service: 'db', outcome: 'ok', phases: [{time: TIME, text: 'started'}]}
      const output = stepOutput({...step, result: resultWith({time: TIME})} as StepRow)
      expect(JSON.stringify(output)).to.equal(JSON.stringify({...step, result: resultWith({createdAt: TIME})}))
    })
  }
})
