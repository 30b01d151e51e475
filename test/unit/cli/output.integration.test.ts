import {captureOutput} from '@oclif/test'
import {expect} from 'chai'
import {parse} from 'yaml'
import {fieldAt, columnHeader, selectColumns, sortRows, type Column} from '../../../src/cli/output/columns.js'
import {renderCsv} from '../../../src/cli/output/csv.js'
import {wantsErrorDocument} from '../../../src/cli/output/format.js'
import {asBytes, asPercent, asShareOf, asTime, asUptime} from '../../../src/cli/output/human.js'
import {runJq} from '../../../src/cli/output/jq.js'
import {render, type RenderOptions} from '../../../src/cli/output/render.js'
import {reportFailure, reportLine} from '../../../src/cli/output/report.js'
import {renderFields, renderTable} from '../../../src/cli/output/table.js'
import {printable, textWidth, truncate} from '../../../src/cli/output/text-width.js'
import type {Runtime} from '../../../src/cli/process/runtime.js'
import {createProgress} from '../../../src/cli/terminal/progress.js'
import {createPrompt} from '../../../src/cli/terminal/prompt.js'
import {failure} from '../../../src/domain/failure.js'
import {expectErr, expectOk} from '../../helpers/result.js'

interface Row {
  readonly name?: string
  readonly vmid: number
  readonly memoryBytes?: number
  readonly tags?: readonly string[]
  readonly placement?: {readonly node: string}
}

const columns: readonly Column<Row>[] = [
  {key: 'vmid'},
  {key: 'name'},
  {key: 'memoryBytes', header: 'MEMORY', format: asBytes},
  {key: 'placement.node'},
  {key: 'tags', default: false},
]
const rows: readonly Row[] = [
  {vmid: 101, name: 'web10', memoryBytes: 4 * 2 ** 30, placement: {node: 'pve1'}, tags: ['a', 'b']},
  {vmid: 9000, name: 'web2'},
]

describe('columns', () => {
  it('finds a field by its path', () => {
    expect(fieldAt(rows[0], 'placement.node')).to.equal('pve1')
    expect(fieldAt(rows[1], 'placement.node')).to.equal(undefined)
    expect(fieldAt('text', 'length')).to.equal(undefined)
  })

  it('makes a heading of the last part of the path', () => {
    expect(columnHeader({key: 'placement.node'})).to.equal('NODE')
    expect(columnHeader({key: 'uptimeSeconds'})).to.equal('UPTIME SECONDS')
  })

  it('shows the default columns, or those that are named, in their order', () => {
    expect(expectOk(selectColumns(columns, undefined)).map(({key}) => key)).to.deep.equal([
      'vmid',
      'name',
      'memoryBytes',
      'placement.node',
    ])
    expect(expectOk(selectColumns(columns, ['tags', 'VMID'])).map(({key}) => key)).to.deep.equal(['tags', 'vmid'])
  })

  it('names the fields there are when one is unknown', () => {
    const failed = expectErr(selectColumns(columns, ['nmae']))
    expect(failed).to.include({kind: 'usage', message: '--columns: unknown column "nmae"'})
    expect(failed.hint).to.include('did you mean name?').and.to.include('placement.node')
  })

  it('columns match headings and name prefixes, and an ambiguous name lists the candidates', () => {
    const guests = ['cpus', 'netInBytes', 'netOutBytes', 'uptimeSeconds'].map((key) => ({key}))
    const all = [
      ...guests,
      {key: 'cpuUsage', header: 'CPU'},
      {key: 'memoryUsedBytes', header: 'MEMORY USED'},
      {key: 'memoryBytes', header: 'MEMORY'},
    ]
    const found = expectOk(selectColumns(all, ['cpu', 'mem', 'memory-used', 'up', 'netIn']))
    expect(found.map(({key}) => key)).to.deep.equal([
      'cpuUsage',
      'memoryBytes',
      'memoryUsedBytes',
      'uptimeSeconds',
      'netInBytes',
    ])
    const several = expectErr(sortRows([], all, 'net:desc'))
    expect(several).to.deep.include({
      kind: 'usage',
      hint: 'use one of netInBytes, netOutBytes',
      details: {flag: 'sort', value: 'net', known: ['netInBytes', 'netOutBytes']},
    })
    expect(expectErr(selectColumns(all, [''])).message).to.include('unknown column')
  })

  it('sorts naturally by a field, without changing the input', () => {
    expect(expectOk(sortRows(rows, columns, 'name')).map(({vmid}) => vmid)).to.deep.equal([9000, 101])
    expect(expectOk(sortRows(rows, columns, 'vmid:desc')).map(({vmid}) => vmid)).to.deep.equal([9000, 101])
    expect(rows[0]?.vmid).to.equal(101)
  })

  it('missing values sort last in both directions', () => {
    for (const sort of ['memoryBytes', 'memoryBytes:desc']) {
      expect(expectOk(sortRows(rows, columns, sort)).map(({vmid}) => vmid)).to.deep.equal([101, 9000])
    }
  })

  it('refuses an unknown field or direction', () => {
    expect(expectErr(sortRows(rows, columns, 'nmae')).message).to.include('--sort')
    expect(expectErr(sortRows(rows, columns, 'name:down')).hint).to.include('name:desc')
  })
})

describe('tables', () => {
  it('aligns the columns and ends no line with blanks', () => {
    expect(renderTable(rows, columns.slice(0, 4), {header: true})).to.equal(
      ['VMID  NAME   MEMORY  NODE', ' 101  web10   4 GiB  pve1', '9000  web2        -  -', ''].join('\n'),
    )
  })

  it('an empty table prints nothing', () => {
    expect(renderTable([], columns, {header: true})).to.equal('')
  })

  it('counts wide characters as two cells', () => {
    expect(
      renderTable(
        [
          {a: '日本', b: 'x'},
          {a: 'abcd', b: 'y'},
        ],
        [{key: 'a'}, {key: 'b'}],
        {header: false},
      ),
    ).to.equal('日本  x\nabcd  y\n')
  })

  it('shortens the widest column to the width of a terminal', () => {
    const text = renderTable([{a: 'x'.repeat(50), b: 'short'}], [{key: 'a'}, {key: 'b'}], {header: false, maxWidth: 30})
    expect(text).to.equal(`${'x'.repeat(22)}…  short\n`)
  })

  it('a narrow table drops ranked columns first, then columns from the right, but never essential ones', () => {
    const upid = 'UPID:pve1:000003EF:0AD0F581:6B26D8C1:vzdump:100:root@pam:'
    const row = {status: 'running', startedAt: '2026-01-31T12:00:05Z', cpus: 4, upid, user: 'root@pam', bytes: 12_345}
    const columns = [
      {key: 'status'},
      {key: 'startedAt', format: asTime},
      {key: 'cpus'},
      {key: 'upid', whole: true, rank: 1},
      {key: 'user'},
      {key: 'bytes'},
    ]
    const headers = (maxWidth?: number) =>
      renderTable([row], columns, {header: true, ...(maxWidth !== undefined && {maxWidth})})
        .split('\n')[0]
        ?.split(/  +/)
    expect(headers()).to.deep.equal(['STATUS', 'STARTED AT', 'CPUS', 'UPID', 'USER', 'BYTES'])
    expect(headers(60)).to.deep.equal(['STATUS', 'STARTED AT', 'CPUS', 'USER', 'BYTES'])
    expect(headers(40)).to.deep.equal(['STATUS', 'STARTED AT', 'CPUS'])
    expect(headers(10)).to.deep.equal(['STATUS', 'STARTED AT'])
  })

  it('a narrow table never truncates numbers or identifiers', () => {
    const row = {id: 'UPID:pve1:0001', note: 'a somewhat longer remark', bytes: '1234567 KiB'}
    const columns = [{key: 'id', whole: true}, {key: 'note'}, {key: 'bytes', align: 'right'}] as const
    const table = (maxWidth: number) => renderTable([row], columns, {header: false, maxWidth, mayDrop: false})
    expect(table(43)).to.equal('UPID:pve1:0001  a somewhat lo…  1234567 KiB\n')
    expect(table(30)).to.equal('UPID:pve1:0001  a somewhat longer remark  1234567 KiB\n')
  })

  it('tables escape control characters', () => {
    expect(renderTable([{a: '\u001B[31mred\u001B[0m'}], [{key: 'a'}], {header: false})).to.equal(
      '\\x1b[31mred\\x1b[0m\n',
    )
  })

  it('prints one object as fields, without the missing ones', () => {
    expect(renderFields(rows[1] as Row, columns)).to.equal('VMID  9000\nName  web2\n')
  })
})

describe('text width', () => {
  const widths: [string, number][] = [
    ['', 0],
    ['abc', 3],
    ['日本', 4],
    ['é', 1],
    ['e\u0301', 1],
    ['👍🏽', 2],
    ['—', 1],
  ]
  for (const [text, width] of widths) {
    it(`${JSON.stringify(text)} takes ${width}`, () => expect(textWidth(text)).to.equal(width))
  }

  it('never exceeds the width it cuts to', () => {
    for (let width = 1; width < 8; width++) expect(textWidth(truncate('a日本語b', width))).to.be.at.most(width)
  })

  it('makes line ends visible', () => expect(printable('a\nb\tc')).to.equal('a\\nb c'))
})

describe('untrusted text from servers and guests', () => {
  // Title, clear screen, C1, right-to-left override, isolate, zero width, tag character, line separator.
  const hostile = 'a\u001B]0;T\u0007\u001B[2J\r\u009B31m\u202Eb\u2066\u200B\u{E0041}\u2028c'
  const acts =
    /[\u0000-\u0009\u000B-\u001F\u007F-\u009F\u200B-\u200F\u2028-\u202E\u2060-\u2069\uFEFF\u{E0000}-\u{E007F}]/u
  const value = [{name: hostile, note: `${hostile}\n${hostile}`, [hostile]: 1}]

  for (const format of ['table', 'csv', 'name', 'json', 'yaml'] as const) {
    it(`untrusted text is escaped in ${format} output`, async () => {
      const text = expectOk(await render(value, {}, {format, header: true}))
      expect(text.replaceAll('\r\n', '\n')).not.to.match(acts)
      if (format === 'json') expect(JSON.parse(text)).to.deep.equal(value)
      if (format === 'yaml') expect(parse(text)).to.deep.equal(value)
    })
  }

  it('untrusted text is escaped in sentences and in jq output on a terminal, but not for scripts', async () => {
    expect(expectOk(await render({}, {text: hostile}, {format: 'table', header: true}))).not.to.match(acts)
    const filter = {format: 'json', header: true, jq: '.[0].name'} as const
    expect(expectOk(await render(value, {}, {...filter, terminalWidth: 80}))).not.to.match(acts)
    expect(expectOk(await render(value, {}, filter))).to.equal(`${hostile}\n`)
  })

  it('untrusted text is escaped in errors, warnings, progress and prompts', async () => {
    const written: string[] = []
    const stream = {isTTY: false, write: (text: Uint8Array | string) => void written.push(String(text))}
    const runtime = {env: {}, now: () => 0, stderr: stream, stdout: stream} as unknown as Runtime
    const failed = failure('not-found', hostile, {
      hint: hostile,
      upid: hostile,
      taskLog: [hostile],
      details: {value: hostile},
    })
    await reportFailure(failed, runtime, false)
    await reportFailure(failed, runtime, true)
    await reportLine('warning', hostile, runtime)
    const progress = createProgress(runtime, {quiet: false, verbose: true})
    progress.start(hostile)
    progress.note(hostile)
    progress.update(`1${hostile}`)
    expect(written).to.have.length(7)
    expect(written.join('')).not.to.match(acts)
  })

  it('untrusted text is escaped in the spinner and in terminal prompts', async () => {
    const stderr = {isTTY: true, columns: 80, write: (text: string) => process.stderr.write(text)}
    const runtime = {env: {TERM: 'xterm'}, now: Date.now, stderr, stdin: {isTTY: true}} as unknown as Runtime
    const shown = await captureOutput(
      async () => {
        const progress = createProgress(runtime, {quiet: false, verbose: false})
        progress.start(hostile)
        progress.update(`1${hostile}`)
        // The spinner appears as soon as its module is loaded.
        await import('ora')
        await new Promise(setImmediate)
        progress.note(`2${hostile}`)
        progress.stop()
        progress.note(`3${hostile}`)
        // Answered after it is shown.
        const interrupt = new AbortController()
        const answer = createPrompt(runtime, {noInput: false, signal: interrupt.signal}).confirm(`4${hostile}`, '--yes')
        await import('@inquirer/prompts')
        setImmediate(() => interrupt.abort())
        await answer
      },
      {stripAnsi: false},
    )
    for (const place of ['', 1, 2, 3, 4]) expect(shown.stderr).to.include(`${place}a\\x1b]0;T\\x07`)

    expect(shown.stderr).not.to.match(/\u001B\]0|\u009B|\u202E|\u200B/)
  })

  it('untrusted text is processed in linear time', async () => {
    const blanks = `a${' '.repeat(100_000)}b`
    const started = process.cpuUsage().user
    await reportFailure(failure('not-found', blanks, {hint: blanks}), {env: {}, stderr: {write() {}}} as never, false)
    // These steps take milliseconds, their square takes a minute.
    expect(process.cpuUsage().user - started).to.be.below(2_000_000)
  })
})

describe('csv', () => {
  it('keeps raw values and quotes what needs it', () => {
    const text = renderCsv(
      [{name: 'a,b', note: 'say "hi"\nthere', memoryBytes: 1024, tags: ['x', 'y']}, {name: 'c'}],
      [{key: 'name'}, {key: 'note'}, {key: 'memoryBytes', format: asBytes}, {key: 'tags'}],
      {header: true},
    )
    expect(text).to.equal('name,note,memoryBytes,tags\r\n"a,b","say ""hi""\nthere",1024,x;y\r\nc,,,\r\n')
    for (const [value, field] of [
      ['a\nb', '"a\nb"'],
      ['a\rb', '"a\rb"'],
      ['a"b', '"a""b"'],
      ['a,b', '"a,b"'],
      ['a b;c', 'a b;c'],
      ['=1+1', "'=1+1"],
      ['+a', "'+a"],
      ['-1', "'-1"],
      ['@a,b', `"'@a,b"`],
      ['\ta', "'\ta"],
      ['\ra', `"'\ra"`],
      [['=a', 'b'], "'=a;b"],
      [-1, '-1'],
    ] as const) {
      expect(renderCsv([{value}], [{key: 'value'}], {header: false})).to.equal(`${field}\r\n`)
    }
  })
})

describe('human formats', () => {
  it('formats bytes, uptime, percentages and times', () => {
    expect(asBytes(2 ** 31)).to.equal('2 GiB')
    expect(asUptime(273_600)).to.equal('3d 4h')
    expect([0, 0.004, 0.254, 1].map((value) => asPercent(value))).to.deep.equal(['0%', '0.4%', '25%', '100%'])
    expect(asShareOf(2 ** 31, 2 ** 33)).to.equal('2 GiB of 8 GiB (25%)')
    expect(asShareOf(0, 0)).to.equal('0 B of 0 B')
    expect([asShareOf(2 ** 30, undefined), asShareOf(undefined, 2 ** 30)]).to.deep.equal(['1 GiB', '1 GiB'])
    expect(asShareOf(undefined, undefined)).to.equal(undefined)
    expect(asTime('soon')).to.equal('soon')
  })

  it('formats times in the local time zone', () => {
    expect(asTime('2026-01-31T12:00:05.123Z')).to.equal('2026-01-31 04:00:05')
    expect(asTime('2026-07-01T03:04:05Z')).to.equal('2026-06-30 20:04:05')
  })
})

describe('rendering', () => {
  const options = (more: Partial<RenderOptions>): RenderOptions => ({format: 'json', header: true, ...more})

  it('prints an empty list as JSON, YAML, CSV and nothing', async () => {
    const text = async (format: RenderOptions['format']) => expectOk(await render([], {columns}, options({format})))
    expect(await text('json')).to.equal('[]\n')
    expect(await text('yaml')).to.equal('[]\n')
    expect(await text('csv')).to.equal('vmid,name,memoryBytes,placement.node,tags\r\n')
    expect(await text('table')).to.equal('')
    expect(await text('name')).to.equal('')
  })

  it('-o name prints names, or the closest identifier', async () => {
    const text = expectOk(
      await render([{vmid: 1, name: 'web'}, {vmid: 2}, {upid: 'UPID:x'}], {}, options({format: 'name'})),
    )
    expect(text).to.equal('web\n2\nUPID:x\n')
  })

  it('the table uses the rows, and JSON uses the complete result', async () => {
    const value = {results: [{target: 'web', ok: true}], summary: {ok: 1, failed: 0}}
    const view = {columns: [{key: 'target'}], rows: value.results}
    expect(expectOk(await render(value, view, options({format: 'table'})))).to.equal('TARGET\nweb\n')
    expect(JSON.parse(expectOk(await render(value, view, options({}))))).to.deep.equal(value)
  })

  it('refuses an unknown column in every format', async () => {
    for (const format of ['json', 'yaml', 'csv', 'name', 'table'] as const) {
      expect(expectErr(await render(rows, {columns}, options({columns: ['nosuch'], format}))).kind).to.equal('usage')
    }
  })
})

describe('jq', () => {
  const input = {name: 'web', list: [1, 2], nested: {a: null}}
  const cases: [string, string][] = [
    ['.name', 'web\n'],
    ['.list[]', '1\n2\n'],
    ['.list', '[\n  1,\n  2\n]\n'],
    ['empty', ''],
    ['""', '\n'],
    ['"a\\n"', 'a\n\n'],
    ['-1', '-1\n'],
    ['1, halt, 2', '1\n'],
    ['halt', ''],
    ['.name | debug', 'web\n'],
    ['.name | test("^W"; "i")', 'true\n'],
    ['.name # a remark', 'web\n'],
    ['def f: .list | add; f', '3\n'],
    ['{"100":1,"7":2}', '{\n  "100": 1,\n  "7": 2\n}\n'],
    ['', `${JSON.stringify(input, null, 2)}\n`],
    ['.nested.a, .name | tojson', 'null\n"web"\n'],
  ]
  for (const [program, text] of cases) {
    it(`${JSON.stringify(program)} prints ${JSON.stringify(text)}`, async () => {
      expect(expectOk(await runJq(input, program))).to.equal(text)
    })
  }

  it('an endless jq program can be interrupted', async () => {
    const stop = new AbortController()
    const running = runJq(input, 'def f: f; f', stop.signal)
    stop.abort()
    expect(expectErr(await running).kind).to.equal('interrupted')
  })

  const errors: [string, RegExp][] = [
    ['.[', /syntax error.*\.\[$/],
    ['.name.x', /Cannot index string/],
    ['.list[], error("late")', /late/],
    ['"" | halt_error(3)', /jq exited with 3/],
    ['nosuch', /nosuch\/0 is not defined/],
  ]
  for (const [program, message] of errors) {
    it(`${program} fails with jq's message`, async () => {
      const failed = expectErr(await runJq(input, program))
      expect(failed.kind).to.equal('usage')
      expect(failed.message).to.match(message).and.not.to.include('\n')
    })
  }
})

describe('whether an unparsed command line asks for an error document', () => {
  const cases: [string[], Record<string, string>, boolean][] = [
    [['x', '--json'], {}, true],
    [['x', '-o', 'json'], {}, true],
    [['x', '-ojson'], {}, true],
    [['x', '-o=json'], {}, true],
    [['x', '-qo', 'json'], {}, true],
    [['x', '--output', 'json'], {}, true],
    [['x', '--output=json'], {}, true],
    [['x', '--jq', '.a'], {}, false],
    [['x', '--json', '--jq=.a'], {}, false],
    [['x', '--jq=.a'], {HOMELAB_OUTPUT: 'json'}, false],
    [['x'], {HOMELAB_OUTPUT: 'json'}, true],
    [['x', '-o', 'table'], {HOMELAB_OUTPUT: 'json'}, false],
    [['x', '--', '--json'], {}, false],
    [['x', '-o', 'yaml'], {}, false],
    [['x', '--jsonx'], {}, false],
    [['x'], {}, false],
  ]
  for (const [argv, env, expected] of cases) {
    it(`${argv.join(' ')} ${JSON.stringify(env)}: ${expected ? 'JSON' : 'not JSON'}`, () => {
      expect(wantsErrorDocument(argv, env)).to.equal(expected)
    })
  }
})
