import {expect} from 'chai'
import {resultFieldsOf} from '../../../src/cli/result-fields.js'
import {allCommands, runCommand} from '../../helpers/cli/run-command.js'
import {useHomelab} from '../../helpers/fixture.js'

/** Old spellings of flags, and the commands in which the word has another meaning. */
const OLD_FLAGS = {
  target: /:(iscsi|matcher:\w+|replication:\w+)$/,
  delete: /^$/,
  format: /^autopilot:/,
}

/** Commands in which `time` belongs to a log entry, a measurement or a clock. */
const WITH_MOMENTS = /\b(log|stats|time)\b/

/** Commands with arguments, in this order. Reading commands without arguments are found automatically. */
const SAMPLES = [
  'snapshot create db first',
  'snapshot show db first',
  'backup run dns --storage nas',
  'backup show dns',
  'backup notes dns',
  'backup delete dns@latest --dry-run',
  'backup prune dns --keep-last 1 --dry-run',
  'backup test dns --dry-run',
  'backup protect dns',
  'backup restore dns --as restored --dry-run',
  'backup restore dns --as restored',
  'backup restore dns --in-place --stop --yes',
  'job create db --id extra --schedule 02:00 --storage nas',
  'storage content nas',
  'node certificates pve1',
  'vm stats db',
  'vm agent time db',
]

function objectsIn(value: unknown): Record<string, unknown>[] {
  if (typeof value !== 'object' || value === null) return []
  return [value as Record<string, unknown>, ...Object.values(value).flatMap((field) => objectsIn(field))]
}

describe('the conventions of all commands', () => {
  const homelab = useHomelab({cluster: {pveVersion: '9.3'}, shared: true})

  it('-h of every command has at most 40 lines at 80 columns', async () => {
    for (const {id} of await allCommands()) {
      const {stdout: page} = await runCommand([...id.split(':'), '-h'], {terminalWidth: 80})
      const rows = page
        .split('\n')
        .slice(0, -1)
        .flatMap((line) => line.match(/.{1,80}/g) ?? [''])
      expect(rows.length, id).to.be.at.most(40)
      expect(page, id).to.include('USAGE').and.include(' --help\n')
    }
  })

  it('flags have one name for one thing', async () => {
    for (const {flags, id} of await allCommands()) {
      for (const [old, exceptions] of Object.entries(OLD_FLAGS)) {
        if (!exceptions.test(id)) expect(flags, id).not.to.have.property(old)
      }

      if (/^proxmox:\w+:list$/.test(id) && 'selector' in flags) expect(flags, id).to.have.property('node')
    }
  })

  it('the fields of list, show and create commands have one name for one thing', async () => {
    for (const command of (await allCommands()).filter(({id}) => /:(create|list|show)$/.test(id))) {
      const fields = resultFieldsOf(command).result ?? []
      expect(fields, command.id).not.to.include('time')
      if (fields.includes('guest')) expect(fields, command.id).to.include('vmid')
      if (fields.includes('exitStatus')) expect(fields, command.id).to.include('outcome')
    }
  })

  it('results use these names, and times with whole seconds', async () => {
    const reading = (await allCommands())
      .filter(({id}) => /^proxmox:(.*:)?(audit|history|list|log|status|usage)$/.test(id))
      .filter(({args, flags}) => !Object.values({...args, ...flags}).some(({required}) => required))
      .map(({id}) => id.split(':').slice(1).join(' '))
    expect(reading.length).to.be.above(30)
    for (const line of [...SAMPLES, ...reading]) {
      const result = await homelab.json(line, {exitCode: SAMPLES.includes(line) ? 0 : 'any'})
      if (SAMPLES.includes(line)) expect(result.error, line).to.equal(undefined)

      expect(JSON.stringify(result), line).not.to.match(/T\d\d:\d\d:\d\d[.+-][\d:]+Z?"/)
      for (const row of objectsIn(result)) {
        if (!WITH_MOMENTS.test(line)) expect(row, line).not.to.have.property('time')
        if (typeof row['guest'] === 'string') expect(row, line).to.have.property('vmid')
        if ('exitStatus' in row) expect(row, line).to.have.property('outcome')
      }
    }
  })

  it('yaml, csv, --columns and --sort know the time of a backup as createdAt', async () => {
    const lines = [
      'backup run dns --storage nas -o yaml',
      'backup show dns -o csv',
      'backup list --columns createdAt --sort createdAt -o csv',
      'backup audit dns --columns newest.createdAt --sort newest.createdAt -o csv',
    ]
    for (const line of lines) {
      expect((await homelab.run(line)).stdout, line).to.match(/createdAt(: |.*\s+)[\d-]+T[\d:]+Z/)
    }
  })

  it('a time that a user wrote, and the time of a log entry, keep their form', async () => {
    const description = '2026-01-02T03:04:05.678Z'
    expect(await homelab.json(`snapshot create db dated -d ${description}`)).to.include({
      name: 'dated',
      guest: 'db',
      vmid: 100,
    })
    expect(await homelab.json('snapshot show db dated')).to.include({description})
    expect((await homelab.json('cluster log'))[0]).to.have.property('time')
  })

  it('old spellings of flags still work', async () => {
    for (const flag of ['--unset', '--delete']) {
      expect((await homelab.run(`vm config set db ${flag} cores --dry-run`)).stdout).to.contain('cores')
    }

    await homelab.run('storage set nas --nodes pve1,pve2,pve3')
    for (const [line, current, old] of [
      ['vm clone git copy --storage nas FLAG pve1', '--node', '--target'],
      ['vm clone git copy --storage nas FLAG vmdk', '--disk-format', '--format'],
      ['vm disk move db scsi0 nas FLAG vmdk', '--disk-format', '--format'],
      ['storage add dir extra --path /srv/x FLAG vmdk', '--disk-format', '--format'],
      ['storage set nas FLAG nodes', '--unset', '--delete'],
    ] as const) {
      for (const flag of [current, old]) {
        const preview = line.includes('move') ? '--dry-run' : '--print-native'
        const {stderr, stdout} = await homelab.run(`${line.replace('FLAG', flag)} ${preview}`)
        expect(stdout, stderr).to.contain(`${old} ${line.split(' ').at(-1)}`)
      }
    }
  })

  it('--node filters lists of guests', async () => {
    for (const noun of ['vm', 'lxc', 'template', 'snapshot']) {
      const names = async (filter: string) => (await homelab.run(`${noun} list ${filter} -o name`)).stdout
      expect(await names('--node pve2'), noun).to.equal(await names('-l node=pve2'))
      await homelab.run(`${noun} list --node pve9`, {exitCode: 5})
    }
  })

  it('waiting for an address returns it', async () => {
    const {address} = await homelab.json('vm ip db')
    expect(await homelab.json('vm wait db --for running --for ip4')).to.include({address})
    expect(await homelab.json('vm start db --wait-for ip4')).to.include({address})
  })

  it('--jq is checked before a change, and prints one line per result in a pipe', async () => {
    await homelab.run("snapshot create db filtered --jq '{name'", {exitCode: 2})
    const created = await homelab.run("snapshot create db filtered --jq '{name}, (.createdAt | fromdate | type)'")
    expect(created).to.include({stdout: '{"name":"filtered"}\nnumber\n'})
  })
})
