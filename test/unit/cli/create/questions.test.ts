import {expect} from 'chai'
import {creationQuestions, savedDefaults} from '../../../../src/cli/create/questions.js'
import type {WizardContext} from '../../../../src/cli/create/wizard-context.js'
import type {Answers, Choice, Question} from '../../../../src/cli/terminal/questions.js'
import type {Guest} from '../../../../src/domain/guest.js'

const GIB = 1024 ** 3
const node = (name: string, usedGib: number, status: 'offline' | 'online' = 'online') => ({
  node: name,
  status,
  cpus: 4,
  cpuUsage: 0.25,
  memoryBytes: 32 * GIB,
  memoryUsedBytes: usedGib * GIB,
})
const storage = (name: string, on: string, content: string[], available = true) => ({
  storage: name,
  node: on,
  available,
  shared: name === 'nas',
  type: 'dir',
  content,
  totalBytes: 100 * GIB,
  usedBytes: 0,
})
const template: Guest = {
  vmid: 9000,
  name: 'debian',
  type: 'qemu',
  node: 'pve1',
  status: 'stopped',
  template: true,
  tags: [],
  cpus: 3,
  memoryBytes: GIB,
  diskBytes: 5 * GIB,
}
const around = (more: Partial<WizardContext> = {}): WizardContext => ({
  type: 'qemu',
  resources: {
    nodes: [node('pve2', 4), node('pve1', 20), node('pve3', 0, 'offline')],
    guests: [template, {...template, vmid: 100, name: 'web', template: false}],
    storages: [
      storage('local', 'pve2', ['iso']),
      storage('fast', 'pve2', ['images']),
      storage('nas', 'pve2', ['images', 'rootdir'], false),
      storage('fast', 'pve1', ['images', 'rootdir']),
    ],
  },
  settings: {
    name: 'lab',
    file: 'config.yaml',
    endpoints: [],
    trust: {kind: 'system'},
    defaults: {cores: 6},
    nodes: {pve1: {bridge: 'vmbr9'}},
  },
  keys: ['/home/me/.ssh/id.pub'],
  defaultKey: undefined,
  bridges: async (name) => [`vmbr0`, `of-${name}`],
  files: async () => [
    {value: 'local:iso/debian.iso', text: 'debian.iso', nodes: ['pve1', 'pve2']},
    {value: 'fast:iso/Win11_24H2_English_x64.iso', text: 'Win11_24H2_English_x64.iso', nodes: ['pve1']},
  ],
  catalog: async () => [{value: 'alpine.tar.xz', text: 'alpine.tar.xz'}],
  ...more,
})

/** Returns the questions asked for these answers, in order. */
const keysFor = (questions: readonly Question[], answers: Answers) =>
  questions.filter(({follows, when}) => follows === undefined && when?.(answers) !== false).map(({key}) => key)
const questionFor = (questions: readonly Question[], key: string) =>
  questions.find((question) => question.key === key) as Question
const choicesOf = async (question: Question, answers: Answers = {}): Promise<readonly Choice[]> =>
  (await question.choices?.(answers)) ?? []

describe('the prompts for a new guest', () => {
  const all = creationQuestions(around(), false)

  it('the prompts start with the node, predict no placement, and explain unavailable ones', async () => {
    const [best, ...nodes] = await choicesOf(questionFor(all, '--node'))
    expect(best).to.include({value: '', text: 'Automatic'})
    expect(nodes.map(({obstacle, value}) => [value, obstacle])).to.deep.equal([
      ['pve1', undefined],
      ['pve2', undefined],
      ['pve3', 'offline'],
    ])
    expect(nodes[0]?.text).to.equal('pve1  12 GiB free, CPU 25%')
  })

  it('the node prompt is skipped on a standalone node', () => {
    const {resources} = around()
    const single = creationQuestions(around({resources: {...resources, nodes: [node('pve1', 1)]}}), true)
    expect(keysFor(single, {}).slice(0, 3)).to.deep.equal(['--vmid', '?source', '--cores'])
  })

  it('the prompts ask only for settings that the source lacks', () => {
    const common = ['--cores', '--memory', '--disk-size', '--storage', '--bridge']
    const start = ['--node', 'name', '--vmid', '?source']
    expect(keysFor(all, {'?source': ['template'], template: ['debian']})).to.deep.equal([
      ...start,
      'template',
      ...common,
      '?hardware',
      '?cloud-init',
      '--start',
      '?end',
    ])
    expect(keysFor(all, {'?source': ['empty']})).to.deep.equal([
      ...start,
      '--os-type',
      ...common,
      '?hardware',
      '--start',
      '?end',
    ])
    expect(questionFor(all, '--empty').follows?.({'?source': ['empty']})).to.deep.equal(['yes'])
    expect(questionFor(all, '--empty').follows?.({'?source': ['iso']})).to.deep.equal([])
    const image = {'?source': ['template'], '?cloud-init': ['yes'], '--ip': ['192.0.2.7/24']}
    expect(keysFor(all, image)).to.deep.equal([
      ...start,
      'template',
      ...common,
      '?hardware',
      '?cloud-init',
      '--user',
      '?key',
      '--ip',
      '--gateway',
      '--start',
      '?end',
    ])
    expect(keysFor(all, {...image, '--ip': ['dhcp']})).to.not.include('--gateway')
  })

  it('the hardware step asks for a disk format only on a storage with files', () => {
    const step = (answers: Answers) =>
      keysFor(all, {'?source': ['empty'], '?hardware': ['yes'], ...answers}).slice(10, -2)
    expect(step({'--storage': ['fast']})).to.deep.equal([
      '?hardware',
      '--sockets',
      '--cpu',
      '--disk-format',
      '--nic-model',
      '--mac',
      '--boot',
    ])
    expect(step({'--storage': ['local-lvm']})).not.to.include('--disk-format')
    expect(questionFor(all, '--mac').check?.('01:00:00:00:00:01', {})).to.contain('unicast')
  })

  it('the last question names no node unless one was chosen', () => {
    const ask = questionFor(all, '?end').ask as (answers: Answers) => string
    expect(ask({template: ['debian']})).to.equal('Create the VM?')
    expect(ask({template: ['debian'], '--node': ['pve1']})).to.equal('Create the VM on pve1?')
  })

  it('the name prompt rejects taken and invalid names', () => {
    const {check} = questionFor(all, 'name')
    expect(check?.('web', {})).to.match(/^web \(VM 100\) on pve1 already exists$/)
    expect(check?.('a b', {})).to.contain('not a valid guest name')
    expect(check?.('db', {})).to.equal(undefined)
  })

  it('the VMID prompt rejects taken and invalid VMIDs', () => {
    const {check} = questionFor(all, '--vmid')
    expect(check?.('100', {})).to.contain('taken by web (VM 100)')
    expect(check?.('7', {})).to.contain('not a valid VMID')
    expect(check?.('101', {})).to.equal(undefined)
  })

  it('the ISO prompt lists each image of the chosen node once', async () => {
    const isos = async (answers: Answers) => (await choicesOf(questionFor(all, '--iso'), answers)).map(({text}) => text)
    expect(await isos({'--node': ['pve2']})).to.deep.equal(['debian.iso'])
    expect(await isos({})).to.deep.equal(['debian.iso', 'Win11_24H2_English_x64.iso'])
  })

  it('the choice of a password declines the default key, and a key replaces the password', async () => {
    const flagsFor = (key: string[]) =>
      ['--ssh-key', '--no-ssh-key', '--password-stdin'].filter(
        (flag) => questionFor(all, flag).follows?.({'?key': key}).length,
      )
    const [key, none] = await choicesOf(questionFor(all, '?key'))
    expect(flagsFor([none!.value])).to.deep.equal(['--no-ssh-key', '--password-stdin'])
    expect(flagsFor([key!.value])).to.deep.equal(['--ssh-key'])
    expect(flagsFor([])).to.deep.equal([])
  })

  it('the key prompt is skipped for a key on the command line, and for the clone of a container', () => {
    const {resources} = around()
    const guests = [{...template, type: 'lxc' as const}]
    const clone = creationQuestions(around({type: 'lxc', resources: {...resources, guests}}), true)
    expect(keysFor(clone, {template: ['alpine']})).to.include('?key')
    expect(keysFor(clone, {template: ['alpine'], '--ssh-key-url': ['gh:ann']})).to.not.include('?key')
    expect(keysFor(clone, {template: ['debian']})).to.not.include('?key')
  })

  const checks: readonly [key: string, good: readonly string[], bad: readonly string[], message: string][] = [
    ['--cores', ['1', '128'], ['0', '129', '1.5', 'x'], 'enter a number from 1 to 128'],
    [
      ...(['--ip', ['dhcp', '192.0.2.1/32', '192.0.2.1/0']] as const),
      ...([['192.0.2.1', '192.0.2.1/33', '192.0.2.1/x', 'x/24'], 'enter an address with prefix, or dhcp'] as const),
    ],
    ['--gateway', ['192.0.2.1'], ['192.0.2.1/24', 'x'], 'enter an IP address'],
  ]
  for (const [key, good, bad, message] of checks) {
    it(`take ${good.join(' or ')} as ${key}, but not ${bad.join(' or ')}`, () => {
      const {check} = questionFor(all, key)
      expect(good.map((text) => check?.(text, {}))).to.deep.equal(good.map(() => undefined))
      expect(bad.map((text) => check?.(text, {}))).to.deep.equal(bad.map(() => message))
    })
  }

  it('the prompts describe their choices', async () => {
    const details = async (key: string) =>
      (await choicesOf(questionFor(all, key))).map(({details, text}) => [text, details])
    expect((await details('--node')).slice(1)).to.deep.equal([
      ['pve1  12 GiB free, CPU 25%', 'online, memory 12 GiB of 32 GiB free, 4 CPUs, 2 guests'],
      ['pve2  28 GiB free, CPU 25%', 'online, memory 28 GiB of 32 GiB free, 4 CPUs, 0 guests'],
      ['pve3  32 GiB free, CPU 25%', 'offline, memory 32 GiB of 32 GiB free, 4 CPUs, 0 guests'],
    ])
    expect((await details('--storage')).slice(1)).to.deep.equal([
      ['fast   local', 'dir on pve2, pve1'],
      ['local  local', 'dir on pve2'],
      ['nas    100 GiB free, shared', 'dir on pve2'],
    ])
  })

  it("the storage prompt lists the node's storages, with unsuitable ones last and the reason", async () => {
    const storages = async (name: string) =>
      (await choicesOf(questionFor(all, '--storage'), {'--node': [name]})).map(({obstacle, value}) => [value, obstacle])
    expect(await storages('pve2')).to.deep.equal([
      ['', undefined],
      ['fast', undefined],
      ['local', 'cannot hold VM disks'],
      ['nas', 'not active'],
    ])
    expect(await storages('pve1')).to.have.length(2)
    const bridges = await choicesOf(questionFor(all, '--bridge'), {'--node': ['pve1']})
    expect(bridges.map(({value}) => value)).to.deep.equal(['', 'vmbr0', 'of-pve1'])
  })

  it('the template prompt lists existing templates, then the rest of the catalog with the newest Debian first', async () => {
    const catalog = async () => ['alma-9', 'debian', 'debian-9', 'debian-13'].map((value) => ({value, text: value}))
    const choices = await choicesOf(questionFor(creationQuestions(around({catalog}), true), 'template'))
    expect(choices.map(({text}) => text)).to.deep.equal([
      'debian',
      'debian-13 (download)',
      'debian-9 (download)',
      'alma-9 (download)',
    ])
  })

  it('only answers that suit both VMs and containers are saved as defaults', () => {
    const answers = {'--cores': ['8'], '--memory': ['256MiB'], '--storage': ['fast'], '--bridge': ['vmbr1']}
    const savedOn = (name: string) => savedDefaults(around().resources, {...answers, '--node': [name]})
    expect(savedOn('pve1')).to.deep.equal({storage: 'fast', bridge: 'vmbr1'})
    expect(savedOn('pve2')).to.deep.equal({bridge: 'vmbr1'})
  })

  it('saving defaults needs a node and a config file', async () => {
    const answers = {'--node': ['pve1'], '--bridge': ['vmbr1']}
    const ends = async (questions: readonly Question[], given: Answers) =>
      (await choicesOf(questionFor(questions, '?end'), given)).map(({value}) => value)
    expect(await ends(all, answers)).to.deep.equal(['create', 'save:pve1', 'cancel'])
    expect(await ends(all, {'--bridge': ['vmbr1']})).to.deep.equal(['create', 'cancel'])
    const {file: _, ...settings} = around().settings
    expect(await ends(creationQuestions(around({settings}), false), answers)).to.deep.equal(['create', 'cancel'])
  })
})
