import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {mediaHost} from '../helpers/autopilot/media-host.js'
import {ConfigFolder} from '../helpers/cli/config-folder.js'
import {HOMELAB} from '../helpers/cli/program.js'
import {fakeSsh} from '../helpers/network/fake-ssh.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'
import {PtySession} from '../helpers/terminal/pty.js'
import {expectScreens} from '../helpers/terminal/screens.js'

const ENTER = '\r'
const DOWN = '\u001B[B'
const ESCAPE = '\u001B'

/** The input for each prompt. */
const WIZARDS: Readonly<
  Record<string, readonly [argv: string, ...steps: (readonly [question: string, keys: string])[]]>
> = {
  'vm create': [
    'proxmox vm create --dry-run',
    ['Which node', DOWN + DOWN + ENTER],
    ['Name of the VM', `web${ENTER}`],
    ['VMID', ENTER],
    ['What should the VM be created', ENTER],
    ['Which template', ENTER],
    ['CPU cores', ESCAPE],
    // Back again.
    ['Which template', ENTER],
    ['CPU cores', `4${ENTER}`],
    ['Memory', ENTER],
    ['Size of the disk', ENTER],
    ['Which storage', ENTER],
    ['Which network', ENTER],
    ['Change advanced hardware', DOWN + ENTER],
    ['CPU sockets', ENTER],
    ['CPU type', DOWN + ENTER],
    ['NIC model', ENTER],
    ['MAC address:', `BC:24:11:00:00:07${ENTER}`],
    ['Boot order', DOWN + ENTER],
    ['Set up a user', DOWN + ENTER],
    ['User name', `ops${ENTER}`],
    ['Which SSH key', ENTER],
    ['IP address', ENTER],
    ['Start the VM', ENTER],
    ['Create web on pve2', ENTER],
    ['New password', `secret-of-ops${ENTER}`],
    ['Again', `secret-of-ops${ENTER}`],
  ],
  'lxc create': [
    'proxmox lxc create dns2 --dry-run --node pve1 --ip dhcp',
    ['VMID', ENTER],
    ['From which template', ENTER],
    ['CPU cores', ENTER],
    ['Memory', ENTER],
    ['Size of the disk', ENTER],
    ['Which storage', ENTER],
    ['Which network', ENTER],
    ['Which SSH key', ENTER],
    ['Start the container', DOWN + ENTER],
    ['Create', ENTER],
    ['New password', `secret-of-root${ENTER}`],
    ['Again', `secret-of-root${ENTER}`],
  ],
  'job create': [
    'proxmox job create --id nightly --dry-run',
    ['Which guests', DOWN + ENTER],
    ['Select the guests', ` ${ENTER}`],
    ['When', ENTER],
    ['Which storage', ENTER],
    ['Which backups should be kept', ENTER],
  ],
  'snapshot rollback': ['proxmox snapshot rollback --dry-run', ['Which guest', ENTER], ['To which snapshot', ENTER]],
  'backup restore': [
    'proxmox backup restore --dry-run',
    ['Which backup', ENTER],
    ['How do you want to restore', ENTER],
    // Back to the start: the whole command has a time in it, wherever a narrow terminal breaks it.
    ['Name of the new guest', ESCAPE],
    ['How do you want to restore', ESCAPE],
    ['Which backup', ESCAPE],
  ],
  'storage add': [
    'proxmox storage add',
    ['Type of the storage', ENTER],
    ['Name of the storage', `disk2${ENTER}`],
    ['Path', ESCAPE],
    // Leaving the first question cancels the command.
    ['Name of the storage', ESCAPE],
  ],
}

/** To record what has changed: `RECORD=1 npx mocha test/system/wizards.test.ts`, and read the difference. */
/** Columns, and whether colors are on. The text of a screen depends only on the columns. */
const TERMINALS = [
  [120, true],
  [120, false],
  [80, true],
  [80, false],
  [40, true],
  [40, false],
] as const

describe('interactive prompts', () => {
  let cluster: TestCluster
  let folder: string
  let session: PtySession

  before(async () => {
    cluster = await startCluster({speed: 'instant'})
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-wizards-'))
    for (const argv of ['snapshot create db before-upgrade', 'backup run db --storage nas']) {
      expect((await cluster.run(['proxmox', ...argv.split(' ')])).exitCode).to.equal(0)
    }
  })

  afterEach(async function () {
    if (this.currentTest?.state === 'failed') process.stdout.write(`${(await session.screen()).text}\n`)

    await session.end()
  })

  after(async () => {
    await cluster.stop()
    fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
  })

  for (const command of ['snapshot create', 'backup run']) {
    it(`${command} without a guest opens the picker`, async () => {
      const home = {HOME: folder, HOMELAB_CONFIG_DIR: folder, HOMELAB_CACHE_DIR: folder}
      const env = {...cluster.env, ...home, PATH: process.env.PATH ?? '', TERM: 'xterm'}
      session = new PtySession(`${HOMELAB} proxmox ${command} --dry-run`, env, {cols: 80, rows: 40})
      await session.sees(/Which guest[^]*dns/)
      session.type(ENTER)
      await session.sees(/would .* db \(VM 100\)/)
      await session.exited
    })
  }

  it('autopilot init finds the applications of a host, and plans a disk on the cluster', async () => {
    const home = new ConfigFolder()
    const ssh = fakeSsh()
    const places = {HOME: home.path, HOMELAB_CONFIG_DIR: home.path, PATH: `${mediaHost(home)}:${ssh.env.PATH}`}
    const env = {...cluster.env, ...ssh.env, ...places, LANG: 'C.UTF-8', TERM: 'xterm'}
    session = new PtySession(`${HOMELAB} autopilot init`, env, {cols: 80, rows: 60})
    try {
      const screens: string[] = []
      for (const [question, keys = ''] of [
        ['Which guests'],
        ['Storage for the backups'],
        ['Where does Docker run', DOWN],
        ['SSH address', 'root@apps'],
        ['Which machine'],
        ['large mounts', DOWN],
        ['Mounts that get no backup', ' '],
        ['backup disk'],
        ['Size of the disk'],
        ['get alerts', DOWN + DOWN],
        ['Docker applications up to date'],
        ['second copy'],
        ['Encrypt'],
        ['Save this setup'],
        ['image gallery', DOWN],
        ['image player', DOWN],
      ]) {
        await session.sees(new RegExp(`${question}[^]*?\\u001B\\[\\d+G`))
        // Later screens show a temporary folder, whose length decides where lines break.
        if (question === 'Where does Docker run' || question === 'Which machine') {
          screens.push((await session.screen()).text)
        }

        session.type(keys + ENTER)
      }

      expect(await session.exited).to.equal(0)
      expectScreens('autopilot-init-80', screens)
      expect(home.read('homelab-autopilot.yaml'))
        .to.contain('\n  root: /mnt/backups')
        .and.to.contain('nas:61GiB,mp=/mnt/backups')
        .and.to.contain(`exclude_mounts: [${home.path}/films]`)
        .and.to.contain('not_backed_up: [image gallery]')
    } finally {
      ssh.remove()
      home.remove()
    }
  })

  for (const [name, [argv, ...steps]] of Object.entries(WIZARDS)) {
    for (const [cols, colors] of TERMINALS) {
      it(`${name}, ${cols} columns, ${colors ? 'with' : 'without'} colours`, async () => {
        const home = {HOME: folder, HOMELAB_CONFIG_DIR: folder, HOMELAB_CACHE_DIR: folder, LANG: 'C.UTF-8'}
        const env = {
          ...cluster.env,
          ...home,
          PATH: process.env.PATH ?? '',
          TERM: 'xterm',
          ...(!colors && {NO_COLOR: '1'}),
        }
        session = new PtySession(`${HOMELAB} ${argv}`, env, {cols, rows: 40})
        const screens: string[] = []
        for (const [question, keys] of steps) {
          // Each picture ends with the position of the cursor.
          await session.sees(new RegExp(`${question}[^]*?\\u001B\\[\\d+G`))
          const {isColored, text} = await session.screen()
          expect(isColored).to.equal(colors)
          screens.push(text)
          session.type(keys)
        }

        await session.exited
        const {text} = await session.screen()
        expectScreens(`${name.replace(' ', '-')}-${cols}`, [...screens, text])
      })
    }
  }

  for (const [cols, colors] of TERMINALS) {
    it(`auth login, ${cols} columns, ${colors ? 'with' : 'without'} colours`, async () => {
      const home = fs.mkdtempSync(path.join(folder, 'login-'))
      const places = {HOME: home, HOMELAB_CONFIG_DIR: home, HOMELAB_CACHE_DIR: home, LANG: 'C.UTF-8'}
      const env = {...places, PATH: process.env.PATH ?? '', TERM: 'xterm', ...(!colors && {NO_COLOR: '1'})}
      session = new PtySession(`${HOMELAB} auth login --token-name at${cols}${colors}; echo "EXIT=$?"`, env, {
        cols,
        rows: 40,
      })
      await session.sees(/URL of a node[^]*?\u001B\[\d+G/)
      const {isColored, text} = await session.screen()
      expect(isColored).to.equal(colors)
      // The rest shows an address and a fingerprint that differ each time.
      expectScreens(`auth-login-${cols}`, [text])
      session.type(`${(cluster.env['HOMELAB_ENDPOINTS'] ?? '').split(',')[0]}${ENTER}`)
      for (const [question, answer] of [
        ['Trust this certificate', 'y'],
        ['User ', 'root@pam'],
        ['Password of root@pam', 'demo-root-password'],
      ] as const) {
        await session.sees(new RegExp(`${question}[^]*?\\u001B\\[\\d+G`))
        session.type(answer + ENTER)
      }

      await session.sees('EXIT=0')
      expect(fs.readFileSync(path.join(home, 'config.yaml'), 'utf8')).to.contain(`root@pam!at${cols}${colors}`)
    })
  }
})
