import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import {useHomelab, type CommandOptions} from '../../helpers/fixture.js'
import {ResourceFolder} from '../../helpers/resources/resources.js'

const SECRET = 'correct-horse'
const ENV = `PATH=/bin\0DB_PASSWORD=a,b=${SECRET}`
const APP = {
  hostname: 'app',
  ostype: 'debian',
  unprivileged: 1,
  rootfs: 'local-lvm:vm-600-disk-0,size=2G',
  env: ENV,
  'lxc.environment': `TOKEN=${SECRET}`,
}
const SNAPSHOT = 'snapshot create app before'
const BACKUP = 'backup run app --storage nas'
const CHANGE = `lxc set app --env DB_PASSWORD=${SECRET}-2`

interface Route {
  readonly line: string
  /** Commands to run first. Their output is checked too. */
  readonly given?: readonly string[]
  /** Proves that the output covers the variables. */
  readonly shows?: string
  readonly exitCode?: number
}

/** Every way to print a container's configuration, except `config show` and `api`. */
const ROUTES: readonly Route[] = [
  {line: 'export lxc app', shows: 'DB_PASSWORD'},
  {line: 'lxc show app', given: ['lxc start app', CHANGE], shows: 'DB_PASSWORD'},
  {line: 'lxc config diff app --pending', given: ['lxc start app', CHANGE], shows: 'DB_PASSWORD', exitCode: 1},
  {line: 'lxc config diff app dns', shows: 'TOKEN', exitCode: 1},
  {line: `lxc set app --evn=A=${SECRET}`, exitCode: 2},
  {line: 'lxc clone app copy --dry-run', given: ['lxc clone app first --json']},
  {line: 'snapshot show app before', given: [SNAPSHOT], shows: 'DB_PASSWORD'},
  {line: 'snapshot diff app before', given: [SNAPSHOT, CHANGE], shows: 'DB_PASSWORD', exitCode: 1},
  {line: 'snapshot rollback app before --yes', given: [SNAPSHOT, CHANGE]},
  {line: 'history', given: [CHANGE, 'lxc delete app --yes'], shows: 'DB_PASSWORD'},
  {line: 'undo --dry-run', given: [CHANGE], shows: 'DB_PASSWORD'},
  {line: 'undo 1 --yes', given: [CHANGE, `${CHANGE}3`], shows: 'DB_PASSWORD', exitCode: 6},
  {line: 'backup config app@latest', given: [BACKUP], shows: 'DB_PASSWORD'},
  {line: 'backup show app@latest', given: [BACKUP]},
  {line: 'backup restore app --in-place --dry-run', given: [BACKUP]},
  {line: 'backup audit app', given: [BACKUP]},
]

describe("a container's variables as secrets", () => {
  const app = {vmid: 600, type: 'lxc', node: 'pve1', config: APP} as const
  const homelab = useHomelab({
    cluster: {fixture: {...demo, guests: [...demo.guests!, app]}},
    defaults: () => folder.runOptions(),
  })
  let folder: ResourceFolder

  beforeEach(() => {
    folder = new ResourceFolder(homelab.cluster)
  })

  afterEach(() => folder.remove())

  /** Runs a command, and checks that even its debug output has no secret. */
  async function runWithoutLeak(line: string, options?: CommandOptions): Promise<string> {
    const {output} = await homelab.run(`${line} --debug`, options)
    expect(output, line).not.to.contain(SECRET)
    return output
  }

  async function config(): Promise<object> {
    return (await homelab.json('lxc config show app')).config
  }

  for (const {exitCode = 0, given = [], line, shows} of ROUTES) {
    it(`"${line}" prints no value of a variable`, async () => {
      for (const step of given) await runWithoutLeak(step)

      await runWithoutLeak(line, {exitCode})
      const json = await runWithoutLeak(`${line} --json`, {exitCode})
      if (shows !== undefined) expect(json).to.contain(shows)
    })
  }

  it('an export has no values, and applying it keeps the variables', async () => {
    await runWithoutLeak('export lxc app --to cluster')
    const text = folder.read('containers/app.yaml')
    expect(text).to.contain('variables: [PATH, DB_PASSWORD]').and.not.contain(SECRET)
    await runWithoutLeak('diff -f cluster')
    expect(await runWithoutLeak('export lxc app --to cluster')).to.contain('1 unchanged')

    folder.write('containers/app.yaml', `${text}cores: 3\n`)
    await runWithoutLeak('apply -f cluster --yes')
    expect(await config()).to.include({cores: 3, env: ENV})
  })

  it('apply warns that a recreated container lacks its variables', async () => {
    await runWithoutLeak('export lxc app --to cluster')
    await runWithoutLeak('lxc delete app --yes')

    expect(await runWithoutLeak('apply -f cluster --empty-disks --yes', {exitCode: 9})).to.match(
      /variables will be missing.*DB_PASSWORD/,
    )
    expect(await config()).not.to.have.property('env')
  })

  it('apply refuses a file that would replace the variables', async () => {
    folder.write('app.yaml', `{kind: lxc, name: app, options: {env: A=${SECRET}}}`)

    await runWithoutLeak('diff -f cluster --all --json', {exitCode: 1})
    expect(await runWithoutLeak('apply -f cluster --yes', {exitCode: 8})).to.contain('files cannot change variables')
  })

  for (const change of [CHANGE, 'lxc config set app --unset env']) {
    it(`undo restores the variables after "${change}"`, async () => {
      await runWithoutLeak(change)
      await runWithoutLeak('undo --yes')
      expect(await config()).to.include({env: ENV})
    })
  }

  it('config edit hides the values, and never saves their masks', async () => {
    const edit = (script: string, exitCode: number) =>
      runWithoutLeak('lxc config edit app --yes', {exitCode, env: {EDITOR: `sed -i '${script}'`, TMPDIR: folder.path}})

    await edit(`w ${folder.path}/seen`, 0)
    expect(folder.read('seen')).to.contain('DB_PASSWORD').and.not.contain(SECRET)

    await edit('s/^# env/env/', 2)
    await edit('s/^# env.*/cores: 3/', 0)
    expect(await config()).to.include({cores: 3, env: ENV})
  })

  it('a server error that quotes a variable is redacted', async () => {
    const answer = {status: 500, reason: `bad DB_PASSWORD=a,b=${SECRET}`, body: ''}
    homelab.cluster.intercept = ({method}) => (method === 'PUT' ? {answer} : undefined)

    expect(await runWithoutLeak('lxc set app --env TZ=UTC', {exitCode: 1})).to.contain('bad [redacted]')
  })

  it('the log of a restore task has no values', async () => {
    await runWithoutLeak(BACKUP)
    const {volume} = await homelab.json('backup config app@latest')
    const started = await runWithoutLeak(
      `api post /nodes/pve1/lxc -d vmid=601 -d restore=1 -d storage=local-lvm -d ostemplate=${volume}`,
    )

    expect(await runWithoutLeak(`task log ${/UPID:[^\s"]+/.exec(started)![0]} --follow`)).to.contain('TOKEN=')
  })

  it("the recovery bundle, the kit and the dashboard's database have no values", async () => {
    const root = path.join(folder.path, 'backups')
    const settings = {backup: {root, storage: 'nas', compression: false}, services: [{name: 'app', type: 'lxc'}]}
    fs.writeFileSync(path.join(folder.configDir, 'homelab-autopilot.yaml'), JSON.stringify(settings))

    await runWithoutLeak('autopilot backup run')
    await runWithoutLeak('autopilot recovery-kit --yes')

    const entries = fs.readdirSync(path.dirname(folder.path), {recursive: true, withFileTypes: true})
    const files = entries.filter((entry) => entry.isFile()).map(({name, parentPath}) => path.join(parentPath, name))
    const containing = (text: string) => files.filter((file) => fs.readFileSync(file).includes(text))
    expect(containing('DB_PASSWORD=').join())
      .to.contain('.tar')
      .and.match(/\.(?:db|sqlite)/)
    expect(containing(SECRET)).to.deep.equal([])
  })
})
