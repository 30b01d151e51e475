import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {Programs} from '../../../../../../src/autopilot/core/programs/program.js'
import {trustedPart} from '../../../../../../src/autopilot/platforms/docker/backup/distrust.js'
import type {ApplicationRecord} from '../../../../../../src/autopilot/platforms/docker/backup/record.js'
import {recordedServices} from '../../../../../../src/autopilot/restore/restore-tests/recorded-services.js'
import {expectErr, expectOk} from '../../../../../helpers/result.js'

describe('the backup of a Compose project that its own container could change', () => {
  let home: string
  const at = (name: string): string => path.join(home, name)

  beforeEach(() => {
    home = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-distrust-')))
  })
  afterEach(() => fs.rmSync(home, {recursive: true}))

  const daemon = {host: undefined, programs: new Programs(process.env)}

  function recordOf(mounted: readonly string[], changes: Partial<ApplicationRecord>): ApplicationRecord {
    const web = {
      name: 'web',
      image: {id: 'sha256:1', name: 'box', digests: []},
      isRunning: true,
      mounts: mounted.map((name) => ({source: at(name), destination: `/${name}`, isReadOnly: false})),
      definition: {config: {}, hostConfig: {}, endpoints: {}},
    }
    const compose = {
      name: 'app',
      folder: at('srv/app'),
      files: [at('srv/app/compose.yaml')],
      envFiles: [at('own.env')],
      profiles: [],
    }
    return {version: 1, compose, containers: [web], volumes: [], networks: [], links: [], ...changes}
  }

  function screen(mounted: string, stored: readonly string[], changes: Partial<ApplicationRecord> = {}) {
    return trustedPart(recordOf([mounted], changes), stored.map(at), [], daemon)
  }

  it('the target of a link is not restored, but files that were out of reach are', async () => {
    const links = [{path: at('srv/app/compose.yaml'), realPath: at('planted')}]
    const stored = ['srv/app', 'own.env', 'planted']
    expect(expectOk(await screen('srv/app', stored, {links})).foreign).to.deep.equal([at('planted')])
    expect(expectOk(await screen('srv/app/data', stored, {links})).foreign).to.deep.equal([])
    expect(expectOk(await screen('srv/app', ['web.env'], {protectedPaths: [at('web.env')]})).foreign).to.deep.equal([])
  })

  it('a restore test ignores the Compose services of an existing backup', () => {
    const services = [{name: 'intruder', config: {image: 'evil'}, isJob: false, mounts: [], tmpfs: [], files: []}]
    const tested = (mounted: string, changes: Partial<ApplicationRecord> = {}) =>
      recordedServices(recordOf([mounted], {services, ...changes})).map(({name}) => name)

    expect(tested('srv/app/data')).to.deep.equal(['intruder', 'web'])
    expect(tested('srv/app/data', {protectedPaths: []})).to.deep.equal(['web'])
    expect(tested('srv/app')).to.deep.equal(['web'])
    expect(tested('own.env')).to.deep.equal(['web'])

    const mounts = [{source: at('srv/app'), destination: '/app', isReadOnly: false}]
    expect(tested('srv/app', {containers: [], services: [{...services[0]!, mounts}]})).to.deep.equal([])
  })

  it('only the project is restored from a linked parent folder', async () => {
    expect(expectOk(await screen('srv/app', ['srv']))).to.deep.include({
      storedPaths: [at('srv/app')],
      foreign: [at('srv')],
    })
  })

  it('a link that only the Compose file names cannot move the project', async () => {
    const links = [{path: at('planted'), realPath: at('srv/app')}]
    expect(expectOk(await screen('srv/app', ['srv/app'], {links})).record.links).to.deep.equal([])
  })

  it('a project folder that the container has replaced with a link is refused', async () => {
    fs.mkdirSync(at('srv'))
    fs.symlinkSync(at('outside'), at('srv/app'))
    expect(expectErr(await screen('srv', ['srv/app'])).kind).to.equal('refused')
  })
})
