import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {installCompletion} from '../../src/cli/completion/install.js'
import {COMPLETION_SCRIPTS} from '../../src/cli/completion/scripts.js'
import {EXECUTABLE} from '../helpers/cli/program.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'
import {expectOk} from '../helpers/result.js'
import {PtySession} from '../helpers/terminal/pty.js'

/** How each starts without the files of a user. */
const SHELLS = {
  bash: 'bash --norc --noprofile -i',
  fish: 'fish --no-config',
  zsh: 'zsh -f',
} as const

describe('completion in a real shell', () => {
  let cluster: TestCluster
  let folder: string
  let session: PtySession

  before(async () => {
    cluster = await startCluster()
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-completion-'))
    fs.symlinkSync(EXECUTABLE, path.join(folder, 'homelab'))
  })

  afterEach(() => session.end())

  after(async () => {
    await cluster.stop()
    // A shell that was ended may still be writing its cache.
    await fs.promises.rm(folder, {recursive: true, force: true, maxRetries: 20})
  })

  /** Interactive, without the files of a user unless `ZDOTDIR` has some. */
  const start = (command: string, env: Readonly<Record<string, string>> = {}) => {
    const PATH = `${folder}:${path.dirname(process.execPath)}:${process.env.PATH}`
    const places = {HOME: folder, HOMELAB_CONFIG_DIR: folder, HOMELAB_CACHE_DIR: path.join(folder, command)}
    // On a busy machine, fetching the names can take longer than the completion timeout.
    const known = "until homelab __complete bash 'homelab vm show scr' | grep -q scratch; do :; done"
    session = new PtySession(`${known}; exec ${command}`, {
      ...cluster.env,
      ...places,
      PATH,
      PS1: '> ',
      TERM: 'xterm',
      LANG: 'C.UTF-8',
      ...env,
    })
  }

  for (const shell of Object.keys(SHELLS) as (keyof typeof SHELLS)[]) {
    it(`completes commands, flags and the names of guests in ${shell}`, async () => {
      const script = path.join(folder, `script.${shell}`)
      fs.writeFileSync(script, COMPLETION_SCRIPTS[shell])
      start(SHELLS[shell])
      session.type(`. ${script}; echo rea''dy\r`)
      await session.sees('ready\r\n')
      // Only what was completed makes the line that the program answers.
      session.type('homelab proxmox vm sho\tscr\t--outp\tname\r')
      await session.sees(/[\r\n]scratch\r\n/)
    })
  }

  it('completes in zsh after another installer has called compinit too, and a folder is writable for others', async () => {
    const home = path.join(folder, 'home')
    const open = path.join(home, 'open')
    fs.mkdirSync(open, {recursive: true})
    fs.chmodSync(open, 0o777)
    const profile = path.join(home, '.zshrc')
    fs.writeFileSync(profile, `fpath=(${open} $fpath)\n`)
    const places = {configDir: home, cwd: home, dataDir: path.join(home, 'data'), env: {}, home}
    expectOk(installCompletion('zsh', {...places, unique: () => 'x', version: '1'}, false))
    fs.appendFileSync(profile, 'compinit -u\necho rea""dy\n')
    start('zsh -d -i', {HOME: home, ZDOTDIR: home})
    await session.sees('ready\r\n')
    session.type('homelab vm sho\tscr\t--outp\tname\r')
    await session.sees(/[\r\n]scratch\r\n/)
  })
})
