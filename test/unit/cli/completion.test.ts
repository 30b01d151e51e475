import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {answer, complete, type Vocabulary} from '../../../src/cli/completion/complete.js'
import {installCompletion} from '../../../src/cli/completion/install.js'
import {expectOk} from '../../helpers/result.js'

const command = (args: string[], flags: number[] = [], many = false) => ({summary: 'Does it.', args, flags, many})
const vocabulary: Vocabulary = {
  commands: {
    'proxmox vm show': command(['name'], [0, 1]),
    'proxmox vm create': command(['name', 'template'], [0, 2]),
    'proxmox lxc create': command(['name', 'template']),
    'proxmox vm start': command(['name'], [1, 3], true),
    'proxmox vm list': command([], [1]),
    'proxmox iso upload': command(['file']),
    'proxmox snapshot rollback': command(['name'], [], true),
    'proxmox api post': command(['path'], [4]),
    help: command(['command']),
    'autopilot check': command(['service'], [], true),
    'autopilot rename': command(['service', 'name']),
    'autopilot mute': command(['name']),
  },
  flags: [
    {names: ['--node'], description: 'Node.', value: 'NODE'},
    {names: ['--output', '-o'], description: 'Format.', value: ['table', 'json']},
    {names: ['--start', '--no-start'], description: 'Start it.'},
    {names: ['--context', '-c'], description: 'Context.', value: 'CONTEXT'},
    {names: ['--data', '-d'], description: 'Parameter.', value: 'key=value'},
  ],
  topics: {proxmox: 'A cluster.', 'proxmox vm': 'VMs.'},
}
const cluster = [
  {type: 'qemu', vmid: 100, name: 'web', node: 'pve1', status: 'running'},
  {type: 'qemu', vmid: 101, name: 'web; rm -rf ~', node: 'pve1', status: 'running'},
  {type: 'qemu', vmid: 102, name: '$(reboot)', node: 'pve1', status: 'running'},
  {type: 'qemu', vmid: 103, name: '--force', node: 'pve1', status: 'running'},
  {type: 'lxc', vmid: 200, name: 'dns', node: 'pve2', status: 'running'},
  {type: 'qemu', vmid: 9000, name: 'debian-12', node: 'pve1', template: 1},
  {type: 'lxc', vmid: 9001, name: 'base', node: 'pve1', template: 1},
  {type: 'node', node: 'pve1'},
  {type: 'node', node: 'pve2'},
]
const paths = [
  {path: '/pools', parameters: {GET: ['type'], POST: ['poolid', 'comment']}},
  {path: '/nodes', parameters: {}},
  {path: '/nodes/{node}/qemu/{vmid}/status', parameters: {POST: ['skiplock']}},
  {path: '/nodes/{node}/{unknown}', parameters: {}},
]
const asked: (readonly string[])[] = []
const names = {
  rows(argv: readonly string[]) {
    asked.push(argv)
    if (argv.includes('--list-services')) return [{name: 'db'}, {name: 'photos'}]
    if (argv.includes('paths')) return paths
    if (argv.includes('files')) return [{name: 'alpine-3.22-default_20250617_amd64.tar.xz'}]
    return argv.includes('snapshot') ? [{name: 'before-upgrade'}] : cluster
  },
}
const words = (line: string) => {
  const found = answer(line.split(' '), vocabulary, names)
  return typeof found === 'string' ? found : found.map(([word]) => word)
}

describe('completion', () => {
  const cases: readonly [line: string, expected: readonly string[] | string][] = [
    ['', ['proxmox', 'help', 'autopilot', 'vm', 'lxc', 'iso', 'snapshot', 'api']],
    ['v', ['vm']],
    ['autopilot check db p', ['photos']],
    ['autopilot rename photos ', []],
    ['autopilot mute p', ['photos', 'pve1', 'pve2']],
    ['vm s', ['show', 'start']],
    ['vm create --node ', ['pve1', 'pve2']],
    ['help vm s', ['show', 'start']],
    ['help proxmox vm s', ['show', 'start']],
    ['nonsense ', []],
    ['proxmox ', ['vm', 'lxc', 'iso', 'snapshot', 'api']],
    ['proxmox vm s', ['show', 'start']],
    ['proxmox vm nonsense ', []],
    ['proxmox vm show --', ['--node', '--output']],
    ['proxmox vm show --output json --', ['--node']],
    ['proxmox vm show -o ', ['table', 'json']],
    ['proxmox vm show --output=j', ['--output=json']],
    ['proxmox vm create web --no-', ['--no-start']],
    // Names that would do something in a shell are not offered.
    ['proxmox vm show ', ['web']],
    ['proxmox vm show web ', []],
    ['proxmox vm start web ', ['web']],
    ['proxmox vm create ', []],
    ['proxmox vm create new ', ['debian-12']],
    ['proxmox lxc create new ', ['alpine-3.22-default', 'base']],
    ['proxmox vm create --node ', ['pve1', 'pve2']],
    ['proxmox vm create --node pve1 new d', ['debian-12']],
    ['proxmox snapshot rollback ', ['web', 'dns', 'debian-12', 'base']],
    ['proxmox snapshot rollback web ', ['before-upgrade']],
    ['proxmox iso upload ', 'files'],
    ['proxmox api post /', ['/pools', '/nodes']],
    ['proxmox api post /nodes/', ['/nodes/pve1', '/nodes/pve2']],
    ['proxmox api post /nodes/pve1/', ['/nodes/pve1/qemu']],
    ['proxmox api post /nodes/pve1/qemu/20', ['/nodes/pve1/qemu/200']],
    ['proxmox api post /pools -d ', ['poolid=', 'comment=']],
    ['proxmox api post /nodes/pve1/qemu/100/status -d ', ['skiplock=']],
    ['proxmox api post /none -d ', []],
  ]
  for (const [line, expected] of cases) it(`answers "${line}"`, () => expect(words(line)).to.deep.equal(expected))

  it('completes a context before the command, and the words after it', () => {
    const contexts = {rows: (argv: readonly string[]) => (argv[0] === 'context' ? [{name: 'attic'}] : [])}
    expect(answer(['-c', 'a'], vocabulary, contexts)).to.have.nested.property('0.0', 'attic')
    expect(answer(['-c', 'attic', 'vm', 'show', 'w'], vocabulary, names)).to.have.nested.property('0.0', 'web')
  })

  it('asks for the snapshots of the guest that was typed', () => {
    words('proxmox snapshot rollback web ')
    expect(asked.at(-1)).to.deep.equal(['proxmox', 'snapshot', 'list', 'web'])
  })
})

describe('completion in a shell', () => {
  let root: string
  const folder = () => path.join(root, 'names')

  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-complete-'))
    for (const name of ['bin', 'dist']) fs.mkdirSync(path.join(root, name))

    fs.writeFileSync(path.join(root, 'dist/completion.json'), JSON.stringify(vocabulary))
    lists([{type: 'qemu', vmid: 100, name: 'web!', node: 'pve1', status: 'running'}])
  })

  afterEach(() => fs.rmSync(root, {recursive: true, force: true, maxRetries: 10}))

  /** What the program answers when it is asked for names, and how it ends. */
  const lists = (rows: unknown, exitCode = 0) =>
    fs.writeFileSync(
      path.join(root, 'bin/run.js'),
      `require('fs').appendFileSync(__dirname + '/runs', process.argv.slice(2).join(' ') + '\\n'); console.log(${JSON.stringify(JSON.stringify(rows))}); process.exit(${exitCode})`,
    )
  const runs = () => fs.readFileSync(path.join(root, 'bin/runs'), 'utf8').trim().split('\n')
  const printed = (...argv: string[]): string => {
    const {write} = process.stdout
    let text = ''
    process.stdout.write = (data) => Boolean((text += data))
    try {
      // A busy machine may need long to start the program.
      complete(argv, root, folder(), 60_000)
    } finally {
      process.stdout.write = write
    }

    return text
  }

  for (const [shell, words, text] of [
    ['zsh', ['proxmox', 'vm', 'sh'], 'show\tDoes it.\n'],
    ['bash', ['homelab proxmox vm sh'], 'show\n'],
    ['bash', ['  homelab   proxmox vm show --output='], 'table\njson\n'],
    ['powershell', ['proxmox', 'vm', '=sh'], 'show\tDoes it.\n'],
    ['fish', ['proxmox', 'iso', 'upload', ''], ':files\n'],
    ['zsh', ['nonsense', ''], ''],
  ] as const) {
    it(`answers ${shell} with ${JSON.stringify(text)}`, () => expect(printed(shell, ...words)).to.equal(text))
  }

  it('lists names with the context that was typed, and remembers them', () => {
    const line = ['zsh', 'proxmox', 'vm', 'start', '-c', 'lab', '']
    expect(printed(...line)).to.equal('web!\tVM 100 on pve1, running\n')
    lists([])
    expect(printed(...line)).to.equal('web!\tVM 100 on pve1, running\n')
    expect(printed('bash', 'homelab proxmox vm start -c lab ')).to.equal('web\\!\n')
    expect(runs()).to.deep.equal(['proxmox api get /cluster/resources --json --no-input --quiet --context lab'])
  })

  it('completion refreshes old names, and offers none if that fails', () => {
    const line = ['zsh', 'proxmox', 'vm', 'show', '']
    printed(...line)
    const [file = ''] = fs.readdirSync(folder())
    fs.utimesSync(path.join(folder(), file), 0, 0)
    lists([{type: 'qemu', vmid: 101, name: 'db', node: 'pve1', status: 'stopped'}])
    expect(printed(...line)).to.equal('db\tVM 101 on pve1, stopped\n')
    fs.rmSync(folder(), {recursive: true, maxRetries: 10})
    lists([], 1)
    expect(printed(...line)).to.equal('')
    expect(runs()).to.have.length(3)
  })
})

describe('setting up completion', () => {
  let home: string

  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-install-'))
  })

  afterEach(() => fs.rmSync(home, {recursive: true, force: true, maxRetries: 10}))

  const install = (shell: 'bash' | 'fish' | 'zsh', dryRun = false) =>
    expectOk(
      installCompletion(
        shell,
        {
          configDir: home,
          cwd: home,
          dataDir: path.join(home, 'my data'),
          env: {},
          home,
          unique: () => 'x',
          version: '1',
        },
        dryRun,
      ),
    )

  it('adds one line to the profile, once', () => {
    const profile = path.join(home, '.bashrc')
    fs.writeFileSync(profile, 'alias ll="ls -l"')
    expect(install('bash', true).changed).to.equal(true)
    expect(fs.readFileSync(profile, 'utf8')).to.equal('alias ll="ls -l"')
    expect(install('bash').changed).to.equal(true)
    const text = fs.readFileSync(profile, 'utf8')
    expect(text).to.match(
      /^alias ll="ls -l"\n# Completion for homelab\n\[ -f '.*my data\/completion.bash' \] && \. '.*'\n$/,
    )
    expect(install('bash').changed).to.equal(false)
    expect(fs.readFileSync(profile, 'utf8')).to.equal(text)
  })

  it('also tells zsh where the script is, for a compinit further down in the profile', () => {
    const {file, profile} = install('zsh')
    expect(file).to.equal(path.join(home, 'my data/zsh/_homelab'))
    expect(fs.readFileSync(file, 'utf8')).to.match(/^#compdef homelab\n/)
    expect(fs.readFileSync(profile!, 'utf8')).to.match(
      /^fpath=\('.*my data\/zsh' \$fpath\)\n\[ -f '.*\/_homelab' \] && \. '.*'\n$/m,
    )
  })

  it('needs no profile for fish', () => {
    expect(install('fish')).to.deep.equal({
      shell: 'fish',
      file: path.join(home, '.config/fish/completions/homelab.fish'),
      changed: true,
    })
  })
})
