import fs from 'node:fs'
import {createRequire} from 'node:module'
import path from 'node:path'
import type {Command} from '@oclif/core'
import {expect} from 'chai'
import {UNSETTABLE} from '../../../../src/domain/job/job.js'
import {startCluster, type TestCluster} from '../../../helpers/proxmox/cluster.js'
import {clientOf} from '../../../helpers/proxmox/simulator-client.js'
import {send} from '../../../helpers/resources/resource-lab.js'
import {ResourceFolder, writesDuring} from '../../../helpers/resources/resources.js'
import {EXCEPTIONS, REFUSED, SUBJECTS, type Difference, type Subject} from './table.js'

const COMMANDS = new URL('../../../../src/commands/proxmox/', import.meta.url)
const HAND_WRITTEN = ['job set', 'storage set', 'vm nic set', 'lxc nic set', 'vm disk set', 'lxc disk set']

/** Flags that select the object or control the run. */
const NO_FIELDS = new Set(
  `allow-duplicate apply dry-run guest group parallel poll-interval print-native timeout unset wait warnings-as-errors
    yes`.split(/\s+/),
)

/** Values that the server computes from others. */
const COMPUTED = /^(digest|next-run)$/
const COMPUTED_FOR_INTERFACE = /^(families|(address|netmask|method)6?)$/

function generatedCommands(): string[] {
  const files = fs.readdirSync(COMMANDS, {recursive: true, encoding: 'utf8'}).filter((file) => file.endsWith('.ts'))
  return files
    .filter((file) => fs.readFileSync(new URL(file, COMMANDS), 'utf8').includes('setOf('))
    .map((file) => file.slice(0, -'.ts'.length).replaceAll(path.sep, ' '))
}

/** The fields of a command as `--comment` and `--unset comment`, and whether it has `--yes`. */
function describeCommand(command: string): {fields: string[]; canConfirm: boolean} {
  // Mocha needs the rows synchronously.
  const {flags} = createRequire(COMMANDS)(`./${command.replaceAll(' ', '/')}.ts`).default as typeof Command
  const selectsNode = (name: string) => name === 'node' && command !== 'job set'
  const names = Object.keys(flags).filter((name) => !NO_FIELDS.has(name) && !selectsNode(name))
  const {unset} = flags
  const offered = unset?.type === 'option' ? (unset.options ?? []) : []
  const unsettable = command === 'job set' ? Object.keys(UNSETTABLE) : offered
  return {
    fields: [...names.map((name) => `--${name}`), ...unsettable.map((name) => `--unset ${name}`)],
    canConfirm: 'yes' in flags,
  }
}

/** `--no-ssd` -> `--ssd`, `--mtu 1400` -> `--mtu`. `--unset mtu` stays unchanged. */
const fieldOf = (row: string): string => /^(--unset )?\S+/.exec(row.replace(/^--no-/, '--'))![0]

/** Adds a row for each field that `--unset` offers. */
function rowsOf({command, rows}: Subject, fields: readonly string[]): Subject['rows'] {
  const written = SUBJECTS.filter((other) => other.command === command).flatMap((other) =>
    Object.keys(other.rows).map(fieldOf),
  )
  const unsetRows = Object.entries(rows).flatMap(([row, difference]) => {
    const unset = `--unset ${fieldOf(row).replaceAll(/^--|-file$/g, '')}`
    return fields.includes(unset) && !written.includes(unset)
      ? [[unset, Object.fromEntries(Object.keys(difference).map((key) => [key, null]))]]
      : []
  })
  return {...Object.fromEntries(unsetRows), ...rows}
}

function textOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(textOf).join(' ')
  if (typeof value !== 'object' || value === null) return String(value ?? '').trim()

  const parts = Object.entries(value).map(([key, part]) => `${key}=${textOf(part)}`)
  return parts.sort().join(',')
}

/** Reads an object, without empty values. The property strings in `split` get a key for each part. */
async function read(cluster: TestCluster, apiPath: string, split: readonly string[]): Promise<Record<string, string>> {
  const state: Record<string, string> = {}
  for (const [key, value] of Object.entries(await send(cluster, `GET ${apiPath}`))) {
    const text = textOf(value)
    const isComputed = COMPUTED.test(key) || (apiPath.includes('/network/') && COMPUTED_FOR_INTERFACE.test(key))
    if (isComputed || text === '') continue
    if (!split.includes(key)) state[key] = text
    else for (const [name, part = ''] of text.split(',').map((item) => item.split('='))) state[`${key}.${name}`] = part
  }

  return state
}

function differenceOf(before: Record<string, string>, after: Record<string, string>): Difference {
  const changed = Object.keys({...before, ...after}).filter((key) => before[key] !== after[key])
  return Object.fromEntries(changed.map((key) => [key, after[key] ?? null]))
}

const names = [...generatedCommands(), ...HAND_WRITTEN]
const commands = new Map(names.map((name) => [name, describeCommand(name)]))

describe('set commands change only the named field', () => {
  const rows = SUBJECTS.flatMap((subject) =>
    Object.entries(rowsOf(subject, commands.get(subject.command)!.fields)).map(([flags, expected]) => ({
      subject,
      flags,
      expected,
      field: `${subject.command} ${fieldOf(flags)}`,
    })),
  )

  it('every field of the set commands has a row', () => {
    const fields = [...commands].flatMap(([name, command]) => command.fields.map((field) => `${name} ${field}`))
    expect(fields.filter((field) => !rows.some((row) => row.field === field))).to.deep.equal([])
  })

  it('the exceptions are exactly the rows that do not change one value', () => {
    const unusual = rows.filter(({expected}) => Object.keys(expected).length !== 1).map(({field}) => field)
    expect([...new Set(unusual)]).to.have.members(Object.keys(EXCEPTIONS))
  })

  for (const {expected, flags, subject} of rows) {
    const line = `${subject.command} ${subject.target} ${flags}`
    it(line, async () => {
      const cluster = await startCluster()
      const folder = new ResourceFolder(cluster)
      try {
        for (const [request, values] of subject.setup) {
          const answer = await send(cluster, request, values)
          if (String(answer).startsWith('UPID:')) await clientOf(cluster.simulator).exitStatus(answer)
        }

        const split = Object.keys(expected).flatMap((key) => /^([a-z][\w-]*)\./.exec(key)?.[1] ?? [])
        const before = await read(cluster, subject.path, split)
        const argv = ['proxmox', ...line.split(/ +/), ...(commands.get(subject.command)!.canConfirm ? ['--yes'] : [])]
        fs.writeFileSync(path.join(folder.path, 'secret'), 'from-file', {mode: 0o600})
        const writes = await writesDuring(cluster, async () => {
          const {exitCode, stderr, stdout} = await cluster.run(argv, {cwd: folder.path, stdin: 'from-stdin'})
          expect(exitCode === 0, stdout + stderr).to.equal(expected !== REFUSED)
        })
        expect(differenceOf(before, await read(cluster, subject.path, split))).to.deep.equal(expected)
        expect(writes).to.have.length(1)
      } finally {
        folder.remove()
        await cluster.stop()
      }
    })
  }
})
