import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {servicesSharingFiles} from '../../../../src/autopilot/backup/overlap.js'
import type {RawService} from '../../../../src/autopilot/config/schema.js'
import {autopilotSettings} from '../../../../src/autopilot/config/settings.js'
import {checkService} from '../../../../src/autopilot/config/validation.js'
import type {ConfigContext} from '../../../../src/autopilot/core/config-context.js'
import {Programs} from '../../../../src/autopilot/core/programs/program.js'
import {checkText} from '../../../../src/autopilot/core/settings/check-outcome.js'
import type {Container} from '../../../../src/autopilot/platforms/docker/compose/types.js'
import {arrayProblem, componentsOf} from '../../../../src/autopilot/platforms/unraid/check.js'
import {DEFINITION_FILE, readDefinition} from '../../../../src/autopilot/platforms/unraid/definition.js'
import {folderOnServer} from '../../../../src/autopilot/platforms/unraid/destinations.js'
import {dockerService} from '../../../../src/autopilot/platforms/unraid/discovery.js'
import {
  aliasesOf,
  duplicatePaths,
  missingMount,
  unreadableMounts,
} from '../../../../src/autopilot/platforms/unraid/shares.js'
import {parseServerState} from '../../../../src/autopilot/platforms/unraid/state.js'
import {storage} from '../../../../src/autopilot/platforms/unraid/storage.js'
import {parseTemplate, templateDrift, templateOf} from '../../../../src/autopilot/platforms/unraid/templates.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {stateFiles, STOPPED, type StateChanges} from '../../../helpers/autopilot/unraid-state.js'
import {expectOk} from '../../../helpers/result.js'

const stateOf = (changes?: StateChanges) => expectOk(parseServerState(...stateFiles(changes)))
const problemsOf = (changes?: StateChanges) =>
  componentsOf(stateOf(changes))?.flatMap(({problem}) => (problem ? checkText(problem) : []))

function settingsOf(services: readonly RawService[]) {
  return autopilotSettings({services: [...services]}, [], {
    file: '',
    timeZone: 'UTC',
    env: {},
  } as unknown as ConfigContext)
}

describe('the state of an Unraid server', () => {
  it('empty slots are no disks, although Unraid counts the second parity slot as disabled', () => {
    expect(stateOf().disks.map(({slot}) => slot)).to.deep.equal(['parity', 'disk1', 'disk2', 'cache', 'flash'])
    expect([arrayProblem(stateOf()), problemsOf()]).to.deep.equal([undefined, []])
  })

  const faults: readonly (readonly [StateChanges, string])[] = [
    [{disks: {disk1: {status: 'DISK_DSBL', numErrors: '7'}}}, 'disk1 (BIG_D1) is disabled'],
    [{disks: {parity: {status: 'DISK_NP_DSBL', id: ''}}}, 'parity (BIG_P1) is missing and disabled in the array'],
    [{disks: {disk2: {status: 'DISK_NP_DSBL', id: '', idSb: ''}}}, 'disk2 is missing and disabled in the array'],
    [{disks: {disk1: {numErrors: '2'}}}, 'disk1 (BIG_D1) has had 2 read or write errors'],
    [{disks: {cache: {fsStatus: 'Unmountable: wrong or no file system'}}}, 'cache (FAST_C1) cannot be mounted'],
    [{disks: {'ssd.b': {id: 'S\u001B[2J', status: 'DISK_WRONG'}}}, 'ssd.b (S?[2J) was replaced by an unexpected disk'],
    [{disks: {disk1: {status: 'DISK_ODD'}}}, 'cannot check: disk1 (BIG_D1) has the unknown status "DISK_ODD"'],
    [{variables: {sbSyncErrs: '5'}}, 'the last parity check found 5 errors'],
    [{variables: {sbSyncErrs: '1', sbSyncExit: '-4'}}, 'the last parity check found 1 error'],
    [{variables: {sbSyncExit: '-5'}}, 'the last parity check failed before it finished'],
  ]
  for (const [changes, problem] of faults) {
    it(`a server reports "${problem}" while its array works`, () => {
      expect([arrayProblem(stateOf(changes)), problemsOf(changes)]).to.deep.equal([undefined, [problem]])
    })
  }

  it('a parity check that is running, was cancelled or has never run changes no state', () => {
    for (const variables of [{mdResyncPos: '8'}, {sbSynced2: '0'}, {sbSyncExit: '-4'}, {sbSynced: '0'}]) {
      expect(componentsOf(stateOf({variables}))?.at(-1)).to.deep.equal({name: 'parity check', isPending: true})
    }
  })

  it('an array that is not available is the only problem, and names its failed disks', () => {
    const missing = {variables: STOPPED, disks: {disk1: {status: 'DISK_NP_MISSING'}}}
    expect(arrayProblem(stateOf(missing))?.reason).to.equal('the array is stopped; disk1 (BIG_D1) is missing')
    expect(problemsOf(missing)).to.equal(undefined)
    expect(arrayProblem(stateOf({variables: {fsState: 'Stopping'}}))?.reason).to.equal('the array is stopped')
    expect(arrayProblem(stateOf({variables: {startMode: 'Maintenance'}}))?.reason).to.equal(
      'the array is in maintenance mode',
    )
  })

  it('an empty state file is an error, and not a healthy server', () => {
    const [variables, disks] = stateFiles()
    expect([parseServerState('', disks).isErr(), parseServerState(variables, '').isErr()]).to.deep.equal([true, true])
  })
})

describe('the shares of an Unraid server', () => {
  it('a folder has a name on each disk and pool, unless it is on an unassigned device', () => {
    const mounts = ['cache', 'user', 'user0', 'disk1', 'disk2']
    expect(aliasesOf('/mnt/cache/a', stateOf())).to.deep.equal(mounts.map((mount) => `/mnt/${mount}/a`))
    expect(aliasesOf('/mnt/disks/usb', stateOf())).to.deep.equal(['/mnt/disks/usb'])
  })

  it('paths show the same files only if one of them is a merged view', () => {
    const duplicates = (...paths: string[]) => [...duplicatePaths(paths).keys()]
    expect(duplicates('/mnt/cache/a', '/mnt/user/a')).to.deep.equal(['/mnt/cache/a'])
    expect(duplicates('/mnt/user/a', '/mnt/user0/a', '/mnt/disk1/a/b')).to.deep.equal([
      '/mnt/user0/a',
      '/mnt/disk1/a/b',
    ])
    expect(duplicates('/mnt/disk1/a', '/mnt/disk2/a', '/mnt/user/ab', '/srv/a')).to.deep.equal([])
  })

  it('a path needs its pool or disk, and a share may have files on any of them', () => {
    const state = stateOf({disks: {cache: {fsStatus: 'Unmountable: wrong or no file system'}}})
    const paths = ['/mnt/cache/a', '/mnt/gone/a', '/mnt/zfs/a', '/mnt/disk1/a', '/mnt/user/a', '/boot']
    expect(paths.flatMap((file) => missingMount(file, state, ['/', '/mnt', '/mnt/zfs']) ?? [])).to.deep.equal([
      '/mnt/cache',
      '/mnt/gone',
    ])
    expect(paths.filter((file) => unreadableMounts([file], state).length > 0)).to.deep.equal([
      '/mnt/cache/a',
      '/mnt/user/a',
    ])
  })

  it('a container without appdata is backed up if it writes to a share', () => {
    function optionsOf(isReadOnly: boolean) {
      const sources = ['/mnt/user/docker/passwords', '/mnt/user']
      const mounts = sources.map((source) => ({type: 'bind', source, destination: '/data', isReadOnly}))
      const container = {status: 'running', mounts} as unknown as Container
      return dockerService({name: 'vault', settings: {container: 'vault'}, containers: [container]}).options
    }

    expect(optionsOf(false)).to.deep.equal({exclude_mounts: ['/mnt/user']})
    expect(optionsOf(true)).to.include({backup: false})
  })

  it('services on the server depend on it, and share files under any of their names', () => {
    const service = (name: string, folder: string, host = 'root@tower') => ({
      name,
      type: 'generic',
      host,
      backup_paths: [folder],
    })
    const {monitoring, services} = settingsOf([
      service('all', '/mnt/user/data'),
      service('pool', '/mnt/cache/data/new'),
      service('without-user', '/mnt/user/films', 'tower'),
      service('other', '/mnt/user/data', 'root@attic'),
      {name: 'tower', type: 'unraid', host: 'root@tower'},
    ])
    expect(servicesSharingFiles(services[0]!, services).map(({name}) => name)).to.deep.equal(['pool'])
    expect(monitoring.services.map(({dependsOn}) => dependsOn)).to.deep.equal([['tower'], ['tower'], ['tower'], [], []])
  })

  it('a destination on the server is found behind SFTP, NFS and SMB', () => {
    const folderOf = (backup: object, share?: string) =>
      folderOnServer(
        {host: {destination: 'root@tower'}},
        {...DEFAULTS.backup, backend: 'restic', ...backup},
        () => share,
      )
    expect(folderOf({repository: 'sftp:me@tower.lan:/mnt/disk1/b'})).to.equal('/mnt/user/b')
    expect(folderOf({repository: 'sftp://me@tower:2222//mnt/user/b'})).to.equal('/mnt/user/b')
    expect(folderOf({root: '/nas'}, 'tower:/mnt/user/b/restic')).to.equal('/mnt/user/b/restic')
    expect(folderOf({root: '/nas'}, '//TOWER/b/restic')).to.equal('/mnt/user/b/restic')
    expect(folderOf({repository: 'sftp:me@attic:/mnt/user/b'})).to.equal(undefined)
    expect(folderOf({root: '/mnt/backups'})).to.equal(undefined)
  })

  it('the own data of a container is its appdata, its settings and its databases', () => {
    const mounts = Object.entries({
      '/data': '/mnt/cache/appdata/immich/',
      '/config': '/mnt/user/docker/settings',
      '/var/lib/postgresql/data': '/mnt/fast/pg',
      '/upload': '/mnt/user/Immich',
      '/all': '/mnt/user/appdata',
      '/media': '/mnt/user/media/',
      '/transcode': '/tmp/immich',
      '/var/run/docker.sock': '/var/run/docker.sock',
    }).map(([destination, source]) => ({type: 'bind', source, destination}))
    expect(storage.sharedMounts('immich', mounts)).to.deep.equal([
      '/mnt/user/appdata',
      '/mnt/user/media',
      '/tmp/immich',
    ])
  })
})

describe('the templates of Unraid', () => {
  const TEXT = `<?xml version="1.0"?>
<Container version="2">
  <Name>web</Name><Repository>lscr.io/a/web</Repository><Network>none</Network>
  <ExtraParams>--restart=always --net=container:vpn</ExtraParams>
  <Config Name="Data" Type="Path" Target="/config" Default="/mnt/user/appdata/web/"/>
  <Config Name="TV" Type="Path" Target="/tv" Default="/unused">/mnt/user/R&amp;B</Config>
</Container>`

  it('a template differs from a container with another image or another folder, and an empty value means its default', async () => {
    const template = (await parseTemplate('any.xml', TEXT))!
    const mounts = [
      {source: '/mnt/user/appdata/web', destination: '/config'},
      {source: '/mnt/user/R&B', destination: '/tv'},
    ]
    expect(template.networkOwner).to.equal('vpn')
    expect(templateDrift(template, 'lscr.io/a/web:latest', mounts)).to.equal(undefined)
    expect(templateDrift(template, 'lscr.io/a/web:2', mounts)).to.contain('not lscr.io/a/web:2')
    expect(templateDrift(template, template.image, [{source: '/old', destination: '/config'}])).to.contain(
      'instead of /old',
    )
    expect(templateDrift(template, template.image, [{source: '/mnt/user/db', destination: '/db'}])).to.contain(
      'does not mount /mnt/user/db',
    )
    expect(templateOf('web', [template, template])).to.contain('several templates')
  })

  it('a backup cannot choose the path of a template, describe another container, or add autostart lines', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-unraid-'))
    const template = {file: 'my-web.xml', text: TEXT}
    async function outcomeOf(changes: object): Promise<string | undefined> {
      fs.writeFileSync(path.join(folder, DEFINITION_FILE), JSON.stringify({version: 1, template, ...changes}))
      const read = readDefinition('web', {folder}, new Programs(process.env))
      return read.match(
        (definition) => definition?.template.name,
        ({kind}) => kind,
      )
    }

    try {
      expect(await outcomeOf({})).to.equal('web')
      for (const changes of [
        {template: {...template, file: '../../../go.xml'}},
        {template: {...template, text: TEXT.replace('>web<', '>vault<')}},
        {template: {...template, text: TEXT.replace('lscr.io/a/web', '--help')}},
        {template: {...template, text: '<Container>'}},
        {autostart: {after: ['a\nb']}},
        {autostart: {after: [], waitSeconds: '1; reboot'}},
      ]) {
        expect(await outcomeOf(changes), JSON.stringify(changes)).to.equal('refused')
      }
    } finally {
      fs.rmSync(folder, {recursive: true})
    }
  })

  it('the update strategy unraid needs a container', () => {
    const service = {name: 'web', type: 'docker', update: {strategy: 'unraid'}}
    expect(checkService({...service, container: 'web'})).to.deep.equal([])
    expect(checkService({...service, compose: '/srv/web'})[0]?.message).to.equal(
      'the unraid strategy needs a Docker container',
    )
  })
})
