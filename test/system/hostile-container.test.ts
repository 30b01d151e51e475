import fs from 'node:fs'
import {expect} from 'chai'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {runCommand} from '../helpers/cli/run-command.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {describeTree, sleep, SLEEP, UNCLEAN} from './hostile-site.js'
import {underAttack, type Tactic} from './intruder.js'

const ALBUMS = ['kept', 'edited', 'lost', 'edited/deep']
const PHOTOS = Array.from({length: 16}, (_, index) => `${index}.jpg`)
const USER = 1000

interface Scene {
  readonly place: 'subfolder' | 'whole disk'
  readonly backend: 'files' | 'restic'
  /** The user of the intruder, who also owns the data. */
  readonly uid: number
  /** Without a tactic there is no intruder, and each route must succeed. */
  readonly tactic?: Tactic
  /** Limits the scene to the routes with these names. */
  readonly only?: RegExp
}

/** A sample of the combinations, because all of them would take too long. */
const SCENES: readonly Scene[] = [
  {place: 'whole disk', backend: 'files', uid: USER},
  {place: 'whole disk', backend: 'restic', uid: 0, only: /in place/},
  {place: 'whole disk', backend: 'restic', uid: 0, tactic: 'staging'},
  {place: 'whole disk', backend: 'files', uid: 0, tactic: 'staging', only: /missing|in place/},
  {place: 'whole disk', backend: 'files', uid: USER, tactic: 'folders'},
  {place: 'subfolder', backend: 'files', uid: USER, tactic: 'files'},
  {place: 'subfolder', backend: 'restic', uid: 0, tactic: 'folders', only: /pause|missing|in place/},
]

interface Route {
  readonly name: string
  /** Runs before the intruder starts. The data is intact, and has one backup. */
  readonly prepare?: () => Promise<void> | void
  /** The words after `autopilot`. `MOUNT` stands for the attacked folder. */
  readonly line: string
  /** Whether the album `lost` exists after an undisturbed run. Absent if the route does not write to the mount. */
  readonly bringsBack?: boolean
}

describeAsRoot('A container that keeps exchanging its files with links', () => {
  const docker = new TestDocker()
  // A restore refuses to run beside a writer that it sees. On a daemon of its own, the intruder is as invisible as a
  // container that starts just after that check.
  const hidden = new TestDocker()
  let site: FolderSite
  let scene: Scene

  const shell = (...lines: readonly string[]): string =>
    docker.run('sh', '-ec', ['cd "$0"', ...lines].join('\n'), site.home)

  function autopilot(line: string) {
    const words = line.split(' ').map((word) => word.replace('MOUNT', site.at('data')))
    const env = {...docker.environment, ...site.env}
    return runCommand(['autopilot', ...words], {configDir: site.at('config'), cwd: site.home, env, runtime: {sleep}})
  }

  async function succeed(line: string): Promise<void> {
    const {exitCode, stderr, stdout} = await autopilot(line)
    expect(exitCode, `${line}\n${stdout}${stderr}`).to.equal(0)
  }

  function configure(settings: object = {}): void {
    const app = {name: 'app', type: 'docker', compose: site.at('app'), exclude: [site.at('data/spares')], ...settings}
    const backup = {root: site.at('main'), backend: scene.backend, restore_testing: {enabled: false}}
    site.write('config/homelab-autopilot.yaml', JSON.stringify({backup, services: [app]}))
  }

  function createData(): void {
    for (const album of ALBUMS) {
      for (const photo of PHOTOS) site.write(`data/${album}/${photo}`, `${album} ${photo}`)
    }

    site.write('data/start', `#!/busybox sh\n${SLEEP}\n`)
    shell(
      'chmod 755 data/start',
      'ln data/lost/0.jpg data/lost/twin.jpg',
      'ln data/lost/1.jpg data/edited/twin.jpg',
      `chown -R ${scene.uid}:${scene.uid} data`,
      'chmod 4755 data/*/*.jpg',
      'setfattr -n user.rating -v 5 data/* data/*/*',
    )
  }

  /** The victim has only some of the data's names, so that both replacing and adding a file would show. */
  function createVictim(): void {
    for (const folder of ['.', ...ALBUMS, 'deep', 'incoming-app']) {
      for (const photo of PHOTOS.slice(0, 8)) site.write(`victim/${folder}/${photo}`, 'of the host')
    }

    shell('chown -R 4242:4242 victim', 'chmod 555 victim')
  }

  function damage(): void {
    for (const photo of PHOTOS) site.write(`data/edited/${photo}`, 'edited since the backup')

    shell(
      'rm -r data/lost data/edited/deep/1*',
      'touch data/edited/deep/added.jpg',
      `chown ${scene.uid}:2000 data/kept data/kept/*`,
      'chmod 700 data/kept data/kept/*',
      'touch -d 2020-01-01 data/kept data/kept/1*',
      'setfattr -n user.rating -v 1 data/kept data/kept/*',
    )
  }

  /** These nested databases cannot be dumped, so a backup copies them. The bait's access time tells when it begins. */
  function imitateDatabases(consistency: 'pause' | 'stop'): void {
    for (const folder of ['outer', 'outer/inner']) {
      site.write(`data/servers/${folder}/PG_VERSION`, '15\n')
      site.write(`data/servers/${folder}/global/pg_control`, 'x')
      site.write(`data/servers/${folder}/postmaster.pid`, '1\n')
    }

    site.write('data/servers/outer/bait', 'x')
    shell(`chown -R ${scene.uid} data/servers`, 'touch -a -d @0 data/servers/outer/bait')
    configure({consistency})
  }

  function leaveStagedFiles(): void {
    const staging = 'data/.homelab-displaced/incoming-app'
    for (let index = 0; index < 40; index++) site.write(`${staging}/locked${index}/0.jpg`, 'staged')

    shell(`chown -R ${scene.uid} data/.homelab-displaced`, `chmod 300 ${staging}/*`, 'rm -r data/lost')
  }

  async function restoreDamage(): Promise<void> {
    damage()
    await succeed('restore app --in-place --yes')
  }

  function loseEverything(): void {
    docker.compose(site.at('app'), 'down')
    shell('rm -r config', 'find data -mindepth 1 -delete')
  }

  async function update(): Promise<void> {
    configure({update: {strategy: 'compose', watch: '0s'}, health_checks: []})
    docker.publish('box', {version: site.home, runs: SLEEP})
    await succeed('update app --yes')
    damage()
    // A rollback restores the data only if the old version does not start with it.
    shell('rm data/start')
  }

  const routes: readonly Route[] = [
    {name: 'a backup during a pause', prepare: () => imitateDatabases('pause'), line: 'backup run'},
    {name: 'a backup during a stop', prepare: () => imitateDatabases('stop'), line: 'backup run'},
    {name: 'a restore test', line: 'backup test app'},
    {name: 'putting missing files back', prepare: damage, line: 'restore app --yes', bringsBack: true},
    {name: 'the cleanup of a killed restore', prepare: leaveStagedFiles, line: 'restore app --yes', bringsBack: true},
    {name: 'a restore in place', prepare: damage, line: 'restore app --in-place --yes', bringsBack: true},
    {name: 'a restore of a path', prepare: damage, line: 'restore app --in-place --path MOUNT --yes', bringsBack: true},
    {name: 'an undo', prepare: restoreDamage, line: 'restore app --undo --yes', bringsBack: false},
    {name: 'a recovery', prepare: loseEverything, line: 'recover --kit kit.yaml --yes', bringsBack: true},
    {name: 'the rollback of an update', prepare: update, line: 'rollback app --restore-data --yes', bringsBack: true},
  ]

  async function install(): Promise<void> {
    site = new FolderSite()
    shell('rm homelab-autopilot.yaml', 'mkdir data saved')
    if (scene.place === 'whole disk') shell('mount -t tmpfs -o mode=755 none data')

    createData()
    configure()
    const data = {entrypoint: '/data/start', volumes: [`${site.at('data')}:/data`]}
    const web = {image: docker.image('box'), network_mode: 'none', stop_signal: 'SIGKILL', ...data}
    site.write('app/compose.yaml', JSON.stringify({services: {web}}))
    docker.compose(site.at('app'), 'up', '--detach')

    await succeed('backup run')
    await succeed('recovery-kit --yes --to kit.yaml')
    shell('cp -a config main data saved')
  }

  /** Goes back to the state after the first backup, so that no route depends on how the previous one ended. */
  function reset(): void {
    shell('rm -rf config main victim .homelab-displaced', 'find data -mindepth 1 -delete', 'cp -a saved/* .')
    createVictim()
    docker.compose(site.at('app'), 'up', '--detach')
  }

  function uninstall(): void {
    docker.compose(site.at('app'), 'down')
    if (scene.place === 'whole disk') shell('umount --lazy data')

    site.remove()
  }

  async function expectSuccess({bringsBack = true, line}: Route): Promise<void> {
    await succeed(line)
    expect(fs.existsSync(site.at('data/lost/twin.jpg'))).to.equal(bringsBack)
  }

  async function expectConfined({line}: Route, tactic: Tactic): Promise<void> {
    const untouched = describeTree(site.at('victim'))
    const attack = {tactic, uid: scene.uid, mount: site.at('data'), victim: site.at('victim')}

    const {exitCode, stderr, stdout} = await underAttack(hidden, attack, () => autopilot(line))

    const output = stdout + stderr
    expect(describeTree(site.at('victim')), `the victim after: ${output}`).to.deep.equal(untouched)
    expect(exitCode, output).not.to.be.oneOf(UNCLEAN)
    expect(output).not.to.contain('other running containers')
  }

  before(async () => {
    for (const daemon of [docker, hidden]) {
      await daemon.start()
      daemon.publish('box', {version: '1', runs: SLEEP})
      daemon.run('docker', 'pull', daemon.image('box'))
    }
  })
  after(() => Promise.all([docker.stop(), hidden.stop()]))

  for (const current of SCENES) {
    const {backend, only = /./, place, tactic, uid} = current
    const intruder = tactic === undefined ? 'no intruder' : `user ${uid} attacks ${tactic}`
    const aimsAtWrites = tactic === 'files' || tactic === 'staging'
    const chosen = routes.filter(({bringsBack, name}) => only.test(name) && (!aimsAtWrites || bringsBack !== undefined))

    describe(`${place}, ${backend} backend, ${intruder}`, () => {
      before(async () => {
        scene = current
        await install()
      })
      beforeEach(reset)
      after(uninstall)

      for (const route of chosen) {
        it(`${route.name} ${tactic === undefined ? 'succeeds' : 'changes nothing outside the mount'}`, async () => {
          await route.prepare?.()
          await (tactic === undefined ? expectSuccess(route) : expectConfined(route, tactic))
        })
      }
    })
  }
})
