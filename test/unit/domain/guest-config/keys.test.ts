import fs from 'node:fs'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import * as access from '../../../../src/domain/entry/access.js'
import * as cluster from '../../../../src/domain/entry/cluster.js'
import type {EntryKind} from '../../../../src/domain/entry/kind.js'
import * as network from '../../../../src/domain/entry/network.js'
import {configKeys, configKind, HIGHEST_INDEX} from '../../../../src/domain/guest-config/keys.js'

const FILE = fileURLToPath(new URL('../../../fixtures/tables.txt', import.meta.url))

/** Without texts for people. */
const facts = (of: object): string =>
  Object.entries(of)
    .filter(
      ([key, value]) =>
        typeof value !== 'function' &&
        ![
          'about',
          'description',
          'example',
          'flag',
          'idDescription',
          'loss',
          'noun',
          'plural',
          'sample',
          'setSample',
          'title',
        ].includes(key),
    )
    .map(([key, value]) => `${key}=${typeof value === 'object' ? JSON.stringify(value) : String(value)}`)
    .join(' ')

const entry = ({fields, idParts: _, list, ...kind}: EntryKind): string[] => [
  `${facts({...kind, ...(typeof kind.entryPath === 'function' && {entryPath: kind.entryPath('ID')})})} ${facts(list ?? {})}`,
  ...Object.entries(fields).map(
    ([name, field]) => `  ${name} ${facts(field)}${field.flag === undefined ? ' read-only' : ''}`,
  ),
]

describe('tables that scripts and files rely on', () => {
  it('the tables match the recording (update it with RECORD=1)', () => {
    const kinds = [access, cluster, network].flatMap((topic) =>
      Object.values(topic).filter((table) => 'fields' in table),
    )
    const lines = [
      ...(['qemu', 'lxc'] as const).flatMap((type) => [
        `settings of ${type}`,
        ...configKeys(type).map((key) => `  ${key} ${configKind(type, key.replace('[n]', '0'))}`),
      ]),
      ...['highest index', `  ${facts(HIGHEST_INDEX)}`],
      ...kinds.flatMap((kind) => entry(kind)),
    ]
    const text = `${lines.join('\n')}\n`
    if (process.env['RECORD']) fs.writeFileSync(FILE, text)

    expect(text).to.equal(fs.readFileSync(FILE, 'utf8'))
  })
})
