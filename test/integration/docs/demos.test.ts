import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {PtySession} from '../../helpers/terminal/pty.js'

describe('the demos', () => {
  let folder: string
  let session: PtySession

  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'demos-'))
  })

  afterEach(async () => {
    await session.end()
    fs.rmSync(folder, {recursive: true, force: true})
  })

  /** Runs an npm script on an 80-column terminal without typing anything, and returns the screen. */
  async function screenOf(script: string): Promise<string> {
    const env = {...process.env, TERM: 'xterm-256color', TMPDIR: folder}
    session = new PtySession(`npm run --no-update-notifier ${script}`, env, {cols: 80, rows: 500})
    expect(await session.exited, session.output).to.equal(0)
    expect(fs.readdirSync(folder).join()).not.to.include('homelab-demo-')
    return (await session.screen()).text.trimEnd()
  }

  it('npm run demo shows the everyday commands and a next step in at most 50 lines', async () => {
    const screen = await screenOf('demo')
    const commands = ['cluster status', 'vm create', 'lxc create', 'snapshot create', 'backup run', 'task wait', '--jq']
    for (const command of commands) expect(screen).to.include(command)

    expect(screen).to.include('problem [no-job] proxy')
    expect(screen).to.include('# Next steps')
    expect(screen.split('\n')).to.have.length.at.most(50)
  })

  it('npm run demo:autopilot tells its story in at most 100 lines, without temporary paths or long IDs', async () => {
    const screen = await screenOf('demo:autopilot')
    const story = [
      'usb: ok',
      'Subject: [homelab] pihole: backup failed',
      'services need attention',
      'recovered: 2 of 2',
    ]
    for (const part of [...story, '# Next steps']) expect(screen).to.include(part)

    expect(screen.split('\n')).to.have.length.at.most(100)
    const unwrapped = screen.replaceAll('\n', '')
    expect(unwrapped).not.to.include(folder)
    expect(unwrapped).not.to.match(/vzdump-|UPID:|\d{8}-\d{6}/)
  })

  it('npm run demo:autopilot says in one line that it needs Linux on other systems', async () => {
    const asMacOs = `data:text/javascript,Object.defineProperty(process, "platform", {value: "darwin"})`
    session = new PtySession(`'${process.execPath}' --import '${asMacOs}' scripts/demo/autopilot.mjs`, {TMPDIR: folder})
    expect(await session.exited).to.equal(0)
    expect(session.output).to.match(/^The autopilot needs Linux.*\r\n$/)
    expect(fs.readdirSync(folder)).to.deep.equal([])
  })
})
