import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import sinon from 'sinon'
import type {Autopilot} from '../../../../src/autopilot/core/autopilot.js'
import type {Limitation} from '../../../../src/autopilot/core/settings/limitation.js'
import {generic} from '../../../../src/autopilot/platforms/files/generic-service.js'
import {findLimitations} from '../../../../src/autopilot/platforms/limitations.js'
import type {ServiceKind} from '../../../../src/autopilot/platforms/service-kind.js'
import {failure} from '../../../../src/domain/failure.js'

const TEST = {restoreTest: {priority: 'normal'}}

function check(limitations: ServiceKind['limitations'], services: readonly object[]) {
  sinon.define(generic, 'limitations', limitations)
  const settings = {
    services: services.map((service) => ({type: 'generic', backup: true, ...service})),
  }
  return findLimitations({settings} as unknown as Autopilot)
}

const lacks = (feature: Limitation['feature']) => () => okAsync([{feature, text: 'no license', remedy: 'Buy one'}])

describe('limitations of hosts', () => {
  afterEach(() => sinon.restore())

  const cases = [
    {feature: 'backup', needed: {}, unneeded: {backup: false}},
    {feature: 'rollback', needed: {update: {snapshot: true}}, unneeded: {update: {snapshot: false}}},
  ] as const
  for (const {feature, needed, unneeded} of cases) {
    it(`fails only the services whose jobs need the missing feature ${feature}`, async () => {
      const services = [
        {name: 'web', ...needed},
        {name: 'db', ...unneeded},
      ]
      const {problems, warnings} = await check(lacks(feature), services)
      expect(problems.map(({error, target}) => [target, error.kind])).to.deep.equal([['web', 'not-supported']])
      expect(warnings).to.deep.equal(['db: no license. Buy one'])
    })
  }

  it('warns once for all services if restore tests are impossible', async () => {
    const services = ['web', 'db'].map((name) => ({name, ...TEST}))
    const {problems, warnings} = await check(lacks('restore-test'), services)
    expect(problems).to.deep.equal([])
    expect(warnings).to.deep.equal(['web, db: no license. Buy one'])
  })

  it('reports an unreachable host as a problem', async () => {
    const {problems} = await check(() => errAsync(failure('unreachable', 'no route')), [{name: 'web'}])
    expect(problems.map(({error}) => error.kind)).to.deep.equal(['unreachable'])
  })
})
