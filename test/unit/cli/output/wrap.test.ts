import {expect} from 'chai'
import {render, type RenderOptions} from '../../../../src/cli/output/render.js'
import {wrapProse} from '../../../../src/cli/output/wrap.js'
import {homelab, prose} from '../../../../src/domain/text/advice.js'
import {runCommand} from '../../../helpers/cli/run-command.js'
import {expectOk} from '../../../helpers/result.js'

describe('suggested commands in the output', () => {
  const command = homelab`proxmox vm start ${'my db'}`
  const text = "homelab proxmox vm start 'my db'"

  for (const [advice, lines] of [
    [prose`To start it: ${command}. Then wait`, ['To start it:', `    ${text}`, '  Then wait']],
    [prose`Run "${command}", or "${command}".`, ['Run', `    ${text}`, '  or', `    ${text}`]],
    [prose`Start it (${command}), and wait`, ['Start it:', `    ${text}`, '  and wait']],
    [prose`off (to start: ${command})`, ['off; to start:', `    ${text}`]],
    [prose`db is off\n  ${command}\nok`, ['db is off', `  ${text}`, 'ok']],
  ] as const) {
    it(`a command gets its own line only on a terminal: ${JSON.stringify(advice)}`, () => {
      expect(wrapProse(advice, 20).split('\n')).to.deep.equal(lines)
      expect(wrapProse(advice, undefined)).to.equal(String(advice))
    })
  }

  it('control characters in a command are escaped', () => {
    for (const width of [80, undefined]) {
      expect(wrapProse(homelab`context use ${'a\r\n\u001B[2J'}`, width).trim()).to.equal(
        String.raw`homelab context use 'a\x0d\n\x1b[2J'`,
      )
    }
  })

  it('a footnote with a command is printed below its table, once', async () => {
    const rows = ['a', 'b'].map((name) => ({name, fix: prose`run ${command}`}))
    const columns = [{key: 'name'}, {key: 'fix', isFootnote: true}]
    const table = await render(rows, {columns}, {format: 'table', header: false, terminalWidth: 200})
    expect(expectOk(table)).to.equal(`a\nb\n\na, b: run\n    ${text}\n`)
  })

  it('CSV, YAML and jq get advice as text', async () => {
    const shown = async (options: Partial<RenderOptions>) =>
      expectOk(await render([{fix: command}], {}, {format: 'json', header: true, ...options}))
    expect(await shown({format: 'csv'})).to.equal(`fix\r\n${text}\r\n`)
    expect(await shown({format: 'yaml'})).to.include(`- fix: ${text}\n  suggestions:\n`)
    expect(await shown({jq: '.[0] | .fix, .suggestions[0].words[-1]'})).to.equal(`${text}\nmy db\n`)
  })

  it('a suggestion repeats no value of a misplaced flag or a variable', async () => {
    for (const line of ['--password=hunter2 vm list', 'proxmox vm exec db PGPASSWORD=hunter2 psql -l']) {
      const {stderr} = await runCommand(line.split(' '))
      expect(stderr).to.contain('hint:').and.not.to.contain('hunter2')
    }
  })

  it('the JSON of a failure has the words of its hint', async () => {
    const {stdout} = await runCommand(['proxmox', 'vm', 'list', '--json'])
    expect(JSON.parse(stdout)).to.have.deep.nested.property('error.suggestions[0].words', [
      'homelab',
      'auth',
      'login',
      'https://HOST:8006',
    ])
  })
})

describe('word wrapping', () => {
  it('prose wraps between words and keeps its indentation', () => {
    expect(wrapProse("  the node's disk isn't mounted\n\nok", 18)).to.equal(
      "  the node's disk\n    isn't mounted\n\nok",
    )
  })

  it('wide characters count as two cells when wrapping', () => {
    expect(wrapProse('写真 写真', 8)).to.equal('写真\n  写真')
  })

  for (const whole of [
    "'First, this. Then that'",
    '(2026-01-31 12:00:05)',
    '"any-program --with several flags"',
    'https://pve1.lan:8006/a-long-path?token=0123456789',
  ]) {
    it(`wrapping never breaks ${whole}`, () => {
      expect(wrapProse(`To fix it: ${whole}; then try again`, 20)).to.equal(`To fix it:\n  ${whole};\n  then try again`)
    })
  }

  it('wrapping keeps the combining marks of a file name', () => {
    expect(wrapProse('cannot read /srv/cafe\u0301', 12)).to.equal('cannot read\n  /srv/cafe\u0301')
  })

  it('table rows and shell lines are not wrapped', () => {
    const text = 'pve1  online  local 7%, nas 23%\n$ pass show dns | tee password'
    expect(wrapProse(text, 10)).to.equal(text)
  })

  it('a result is wrapped unless it is verbatim', async () => {
    const options = {format: 'table', header: true, terminalWidth: 10} as const
    const text = 'web was created'
    expect(expectOk(await render({}, {text}, options))).to.equal('web was\n  created\n')
    expect(expectOk(await render({}, {text, verbatim: true}, options))).to.equal(`${text}\n`)
  })

  it('errors are wrapped only on a terminal', async () => {
    const argv = ['proxmox', 'vm', 'list']
    expect((await runCommand(argv)).stderr.trim().split('\n')).to.have.length(2)
    const {stderr} = await runCommand(argv, {terminalWidth: 30})
    expect(stderr).to.include(
      'error: no cluster is\n  configured\nhint: to log in:\n    homelab auth login https://HOST:8006\n',
    )
  })
})
