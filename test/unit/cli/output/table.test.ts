import {expect} from 'chai'
import {asRelativeTime, asShortShare} from '../../../../src/cli/output/human.js'
import {render, type RenderOptions, stateColors} from '../../../../src/cli/output/render.js'
import {renderFields, renderTable} from '../../../../src/cli/output/table.js'
import {printable, truncate, truncateMiddle} from '../../../../src/cli/output/text-width.js'
import {expectOk} from '../../../helpers/result.js'

const options = {format: 'table', header: true} as const

describe('ranks and short forms', () => {
  const rows = [{name: 'n'.repeat(30), minor: 1, major: 2}]
  const columns = [{key: 'name'}, {key: 'minor', rank: 2}, {key: 'major', rank: 1, terminal: {format: () => 'short'}}]
  const table = async (more: Partial<RenderOptions>) =>
    expectOk(await render(rows, {columns}, {...options, nowMs: 0, ...more}))

  it('a terminal keeps the more important column, and does not mention the other', async () => {
    expect(await table({terminalWidth: 40})).to.match(/^NAME +MAJOR\nn+  short\n$/)
  })

  it('a terminal keeps the column that the rows are sorted by', async () => {
    expect(await table({terminalWidth: 40, sort: 'minor:desc'})).to.match(/^NAME +MINOR\n/)
  })

  it('pipes, --wide and --columns get all columns in their long forms', async () => {
    for (const more of [
      {},
      {terminalWidth: 40, wide: true},
      {terminalWidth: 40, columns: ['name', 'minor', 'major']},
    ]) {
      expect(await table(more)).to.match(/n +1 +2\n$/)
    }
  })

  it('short forms use one unit', () => {
    expect(asShortShare(2 ** 29, 2 ** 30)).to.equal('0.5/1 GiB')
    expect(asShortShare(0, 2 ** 29)).to.equal('512 MiB')
    expect(asRelativeTime('2027-01-01T00:00:00Z', Date.UTC(2027, 0, 1, 4, 30))).to.equal('4h ago')
  })
})

describe('a table on a narrow terminal', () => {
  const widths = (row: Record<string, string>, columns: readonly {readonly key: string}[], maxWidth: number) =>
    renderTable([row], columns, {header: false, maxWidth})
      .trimEnd()
      .split('  ')
      .map((cell) => cell.length)

  const messages = {name: 'n'.repeat(4), note: 'o'.repeat(30), message: 'm'.repeat(60)}
  const columns = [{key: 'name'}, {key: 'note'}, {key: 'message', isText: true}]
  const cases: readonly [maxWidth: number, widths: readonly number[]][] = [
    [98, [4, 30, 60]],
    [97, [4, 30, 59]],
    [80, [4, 22, 50]],
    [60, [4, 12, 40]],
    [59, [4, 53]],
    [46, [4, 40]],
    [45, [4, 60]],
  ]
  for (const [maxWidth, shown] of cases) {
    it(`has columns of ${shown.join(', ')} in ${maxWidth}: a sentence keeps more than a note`, () =>
      expect(widths(messages, columns, maxWidth)).to.deep.equal(shown))
  }

  it('shows an optional identifier whole or not at all', () => {
    const row = {name: 'web', volume: 'v'.repeat(40), user: 'u'.repeat(20)}
    const columns = [{key: 'name'}, {key: 'volume', whole: true, rank: 1}, {key: 'user'}]
    expect(widths(row, columns, 67)).to.deep.equal([3, 40, 20])
    expect(widths(row, columns, 66)).to.deep.equal([3, 20])
  })

  const cuts: readonly [text: string, width: number, end: string, middle: string][] = [
    ['abcdef', 6, 'abcdef', 'abcdef'],
    ['abcdef', 5, 'abcd…', 'ab…ef'],
    ['abcdef', 4, 'abc…', 'a…ef'],
    ['abcdef', 1, '…', '…'],
    ['日本語', 6, '日本語', '日本語'],
    ['日本語', 5, '日本…', '日…語'],
    ['日本語', 4, '日…', '…語'],
  ]
  for (const [text, width, end, middle] of cuts) {
    it(`shortens ${text} to ${width}`, () =>
      expect([truncate(text, width), truncateMiddle(text, width)]).to.deep.equal([end, middle]))
  }
})

describe('table contents', () => {
  it('tables format values that are not strings', async () => {
    const rows = [
      {a: true, b: false, c: null, list: [], none: undefined, size: 5},
      {a: [1, false], b: {x: 1}, c: [{y: 2}], list: ['d'], none: undefined, size: 10},
    ]
    const columns = ['a', 'b', 'c', 'list', 'none', 'size'].map((key) => ({key}))
    expect(expectOk(await render(rows, {columns}, options))).to.equal(
      [
        'A     B        C        LIST  NONE  SIZE',
        'yes   no       -        -     -        5',
        '1,no  {"x":1}  {"y":2}  d     -       10',
        '',
      ].join('\n'),
    )
    expect(expectOk(await render(rows, {columns}, {...options, format: 'csv', header: false}))).to.equal(
      'true,false,,,,5\r\n1;false,"{""x"":1}","[{""y"":2}]",d,,10\r\n',
    )
  })

  it('one object is shown with readable labels', () => {
    const keys = ['ip', 'cpu', 'vmid', 'upid', 'bootOrder', 'none']
    const columns = [...keys.map((key) => ({key})), {key: 'ha', header: 'Group of HA'}]
    const row = {ip: 1, cpu: 2, vmid: 3, upid: 4, bootOrder: 5, ha: null}
    expect(renderFields(row, columns)).to.equal(
      'IP           1\nCPU          2\nVMID         3\nUPID         4\nBoot order   5\nGroup of HA  -\n',
    )
  })

  it('a table without column definitions shows all fields, one level deep', async () => {
    const rows = [
      {name: 'web', disk: {size: 5, more: {x: 1}}, tags: ['a']},
      {name: 'db', lock: null},
    ]
    expect(expectOk(await render(rows, {}, options))).to.equal(
      'NAME  disk size  disk more  TAGS  LOCK\nweb           5  {"x":1}    a     -\ndb            -  -          -     -\n',
    )
  })

  it('state columns are coloured', async () => {
    const paint = await stateColors()
    const painted = (text: string, key = 'status') => paint(text, {key}).replaceAll('\u001B', '^')
    expect(
      ['running', 'Running since noon', 'paused', 'failed', 'stopped', 'other', '-'].map((text) => painted(text)),
    ).to.deep.equal([
      ...['^[32mrunning^[39m', '^[32mRunning since noon^[39m', '^[33mpaused^[39m'],
      ...['^[31mfailed^[39m', '^[90mstopped^[39m', 'other', '-'],
    ])
    expect([painted('running', 'name'), painted('running', 'haState')]).to.deep.equal(['running', '^[32mrunning^[39m'])
    const rows = [{state: 'ok', name: 'x'}]
    const text = async (colored: boolean) => expectOk(await render(rows, {}, {...options, colored}))
    expect(await text(true)).to.equal('STATE  NAME\n\u001B[32mok\u001B[39m     x\n')
    expect(await text(false)).to.equal('STATE  NAME\nok     x\n')
    const view = {text: 'done', paint: async (line: string) => `<${line}>`}
    expect(expectOk(await render({}, view, {...options, colored: true}))).to.equal('<done\n>')
    expect(expectOk(await render({}, view, options))).to.equal('done\n')
  })

  it('-o name prints an identifier that other commands accept', async () => {
    const rows = [
      {name: '100', vmid: 101},
      {name: '100'},
      {id: 'nightly', url: 'x'},
      {target: 'web', ok: true},
      {other: 5},
      {},
      'word',
    ]
    const names = async (view: object) => expectOk(await render(rows, view, {...options, format: 'name'}))
    expect(await names({})).to.equal('101\n100\nnightly\nweb\n5\n\nword\n')
    expect(await names({nameKey: 'url'})).to.equal('101\n100\nx\nweb\n5\n\nword\n')
  })

  const unseen: readonly [text: string, shown: string][] = [
    ['\u0007', '\\x07'],
    ['\u009B', '\\x9b'],
    ['\u202E', '\\u{202e}'],
    ['\u{E0041}', '\\u{e0041}'],
    ['a\tb\nc', 'a b\\nc'],
  ]
  for (const [text, shown] of unseen) it(`of ${JSON.stringify(text)}`, () => expect(printable(text)).to.equal(shown))
})
