import {expect} from 'chai'
import {ok} from 'neverthrow'
import type {Programs} from '../../../../../../src/autopilot/core/programs/program.js'
import {
  detachedMounts,
  ignoredExclusions,
} from '../../../../../../src/autopilot/platforms/docker/backup/mount-warnings.js'
import type {ApplicationRecord} from '../../../../../../src/autopilot/platforms/docker/backup/record.js'
import {expectOk} from '../../../../../helpers/result.js'

describe('warnings about mounts', () => {
  const withoutLinks = {run: async () => ok('')} as unknown as Programs
  async function ignored(mount: string, ...exclude: string[]): Promise<string> {
    const warnings = await ignoredExclusions({exclude, excludedMounts: [mount]}, ['/app'], withoutLinks)
    return expectOk(warnings).join('')
  }

  function detached(service: string | undefined, source: string, destination = '/new'): string {
    const containers = [{name: 'web-1', service, mounts: [{source, destination}]}]
    const record = {containers, links: []} as unknown as ApplicationRecord
    const components = [{name: '/app', mounts: [{service: 'web', path: '/app/data', destination: '/data'}]}]
    return detachedMounts(record, components, ['/app', '/photos']).join('')
  }

  it('exclude_mounts inside a backed-up folder causes a warning, unless exclude covers it', async () => {
    expect(await ignored('/app/films')).to.contain('add /app/films to the exclude setting')
    expect(await ignored('/app/films', '/app/films')).to.equal('')
    expect(await ignored('/app/films', 'films')).to.equal('')
    expect(await ignored('/films')).to.equal('')
  })

  it('the plan of a restore names the mounts that were added or changed since the backup', () => {
    expect(detached('web', '/app/new')).to.contain('detaches /app/new from web-1 (/new)')
    expect(detached('web', '/photos', '/data')).to.contain('detaches /photos')
    expect(detached(undefined, '/photos')).to.contain('detaches /photos')
  })

  it('the plan of a restore names neither old mounts nor those that backups leave out', () => {
    expect(detached('web', '/app/data', '/data')).to.equal('')
    expect(detached(undefined, '/app/data')).to.equal('')
    expect(detached('web', '/etc/localtime')).to.equal('')
  })
})
