import {isIPv4} from 'node:net'

import {nodeObstacle} from '../../domain/node/node.js'
import {creationOn, type CreationDefaults} from '../../domain/create/defaults.js'
import {checkNewNames} from '../../domain/create/names.js'
import {isDriverDisc, DEFAULT_CORES, DEFAULT_OS, flavourOf} from '../../domain/create/vm-hardware.js'
import {WINDOWS_RELEASES, windowsOn} from '../../domain/create/windows.js'
import {guestLabel, guestNoun, topicOf, type Guest, type GuestType} from '../../domain/guest.js'
import {checkVmid, freeVmid} from '../../domain/guest/vmid.js'
import {checkGuestName} from '../../domain/guest/name.js'
import {placeGuest} from '../../domain/placement/new-guest.js'
import {placementReason} from '../../domain/placement/placement.js'
import {holdsDisksOf} from '../../domain/storage/storage.js'
import {formatSize, parseSize, type SizeUnit} from '../../domain/text/size.js'
import {asPercent} from '../output/human.js'

import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {Answers, Choice, Question} from '../terminal/questions.js'
import {hardwareQuestions} from './hardware-questions.js'
import type {WizardContext} from './wizard-context.js'
import {naturalOrder} from '../../domain/text/natural-order.js'

const MIB = 1024 ** 2
const GIB = 1024 ** 3
/** Values that `create` uses without flags and defaults. */
type Usual = Required<Pick<CreationDefaults, 'bridge' | 'cores' | 'diskBytes' | 'memoryBytes'>>
const usualFor = (type: GuestType, ostype: string): Usual => {
  if (type === 'lxc') return {cores: 1, memoryBytes: 512 * MIB, diskBytes: 8 * GIB, bridge: 'vmbr0'}
  const {diskBytes, memoryBytes} = flavourOf({options: {ostype}})
  return {cores: DEFAULT_CORES, memoryBytes, diskBytes, bridge: 'vmbr0'}
}

const isNetworkAddress = (text: string): boolean => {
  const [address = '', prefix = ''] = text.split('/')
  return isIPv4(address) && /^\d+$/.test(prefix) && Number(prefix) <= 32
}
const widest = (texts: readonly string[]): number => Math.max(0, ...texts.map((text) => text.length))
const first = (answers: Answers, key: string): string | undefined => answers[key]?.[0]
const isYes = (answers: Answers, key: string): boolean => first(answers, key) === 'yes'
const yesNo = (key: string, ask: string): Question => ({
  key,
  ask,
  choices: () => [
    {value: '', text: 'No'},
    {value: 'yes', text: 'Yes'},
  ],
})

const templateIn = ({guests}: ClusterResources, type: GuestType, answers: Answers): Guest | undefined =>
  guests.find((guest) => guest.template && guest.type === type && guest.name === first(answers, 'template'))

/**
 * Questions about node, name, source and size of a new guest.
 * @param isNamed true if the command line contains the name
 */
export function creationQuestions(wizard: WizardContext, isNamed: boolean): readonly Question[] {
  const {resources, settings, type} = wizard
  const noun = guestNoun(type)
  const nodes = resources.nodes.toSorted((a, b) => naturalOrder(a.node, b.node))
  const {memoryBytes} = usualFor(type, DEFAULT_OS)
  const best = placeGuest({memoryBytes, refused: new Map(), storagesOn: () => []}, resources)
  const files = new FileChoices(wizard)
  const nodeOf = (answers: Answers): string => {
    const named = first(answers, '--node') ?? (nodes.length === 1 ? nodes[0]?.node : undefined)
    const able = best.candidates.find(({node}) => files.isOn(node, answers)) ?? best.candidates[0]
    return named ?? able?.node ?? ''
  }

  const usual = (answers: Answers): CreationDefaults & Usual => ({
    ...usualFor(type, first(answers, '--os-type') ?? osOf(answers)),
    ...creationOn(nodeOf(answers), {requested: {}, nodeDefaults: settings.nodes, defaults: settings.defaults}),
  })
  const used = new Map(resources.guests.map((guest) => [guest.vmid, guest]))
  /** The chosen template, whose values are the defaults of the next questions. */
  const templateOf = (answers: Answers) => templateIn(resources, type, answers)
  const size = (unit: SizeUnit) => (text: string) =>
    parseSize(text, {unit}).match(
      () => undefined,
      ({message}) => message,
    )

  return [
    {
      key: '--node',
      ask: `Which node should the ${noun} run on?`,
      when: () => nodes.length > 1,
      choices: () => [
        {value: '', text: `Best node: ${nodeOf({})}`, details: placementReason(best)},
        ...nodes.map((node): Choice => {
          const free = (node.memoryBytes ?? 0) - (node.memoryUsedBytes ?? 0)
          const cpu = asPercent(node.cpuUsage ?? 0)
          return {
            value: node.node,
            text: `${node.node.padEnd(widest(nodes.map((entry) => entry.node)))}  ${formatSize(free)} free, CPU ${cpu}`,
            details: `${node.status}, memory ${formatSize(free)} of ${formatSize(node.memoryBytes ?? 0)} free, ${node.cpus} CPUs, ${resources.guests.filter((guest) => guest.node === node.node).length} guests`,
            obstacle: nodeObstacle(node),
          }
        }),
      ],
    },
    {
      key: 'name',
      ask: `Name of the ${noun}:`,
      when: () => !isNamed,
      check: (name) =>
        checkGuestName(name)
          .andThen(() => checkNewNames([name], resources.guests))
          .match(
            () => undefined,
            ({message}) => message,
          ),
    },
    {
      key: '--vmid',
      ask: 'VMID:',
      when: () => wizard.nextVmid !== undefined,
      usual(answers) {
        const {vmids} = usual(answers)
        return String((vmids && freeVmid(vmids, new Set(used.keys()))) ?? wizard.nextVmid)
      },
      check(text) {
        const owner = used.get(Number(text))
        if (owner !== undefined) return `${guestLabel(owner)} has this VMID`
        return checkVmid(Number(text), 'VMID').match(
          () => undefined,
          ({message}) => message,
        )
      },
    },
    ...sourceQuestions(wizard, files),
    {
      key: '--cores',
      ask: 'CPU cores:',
      usual: (answers) => String(templateOf(answers)?.cpus ?? usual(answers).cores),
      check: (text) =>
        /^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= 128 ? undefined : 'enter a number from 1 to 128',
    },
    {
      key: '--memory',
      ask: 'Memory:',
      usual: (answers) => plainSize(templateOf(answers)?.memoryBytes ?? usual(answers).memoryBytes),
      check: size('MiB'),
    },
    {
      key: '--disk-size',
      ask: 'Size of the disk:',
      usual: (answers) => plainSize(templateOf(answers)?.diskBytes ?? usual(answers).diskBytes),
      check: size('GiB'),
    },
    {
      key: '--storage',
      ask: 'Which storage?',
      usual: (answers) => usual(answers).storage,
      choices: (answers) => storageChoices(wizard, nodeOf(answers), templateOf(answers) !== undefined),
    },
    {
      key: '--bridge',
      ask: 'Which network (bridge)?',
      when: (answers) => templateOf(answers) === undefined,
      usual: (answers) => usual(answers).bridge,
      choices: async (answers) =>
        (await wizard.bridges(nodeOf(answers))).map((bridge) => ({value: bridge, text: bridge})),
    },
    ...(type === 'qemu' ? hardwareQuestions(wizard, (answers) => usual(answers).storage) : []),
    ...accessQuestions(wizard),
    yesNo('--start', `Start the ${noun} when it is ready?`),
    {
      key: '?end',
      ask(answers) {
        // Only the template's configuration shows which nodes it can be cloned to.
        const isOpen = nodes.length > 1 && first(answers, '--node') === undefined && templateOf(answers) !== undefined
        return `Create ${first(answers, 'name') ?? `the ${noun}`} on ${isOpen ? 'the best node for its template' : nodeOf(answers)}?`
      },
      choices: (answers) => [
        {value: 'create', text: 'Create'},
        ...(settings.file === undefined || Object.keys(savedDefaults(answers)).length === 0
          ? []
          : [
              {
                value: `save:${nodeOf(answers)}`,
                text: `Create, and save as defaults for ${nodeOf(answers)}`,
                details: savedText(answers),
              },
            ]),
        {value: 'cancel', text: 'Cancel', details: `later: homelab proxmox ${topicOf(type)} create --help`},
      ],
    },
  ]
}

/** Guest OS type that `vm create` derives from the ISO image. */
const osOf = (answers: Answers): string => windowsOn(first(answers, '--iso') ?? '') ?? DEFAULT_OS

/** The available ISO images or template files, and their nodes. */
class FileChoices {
  readonly #nodes = new Map<string, readonly string[]>()

  constructor(private readonly wizard: WizardContext) {}

  /** The files that a node can use, without duplicates and without ISO images that only contain drivers. */
  async on(node: string | undefined): Promise<readonly Choice[]> {
    const files = await this.wizard.files()
    for (const {nodes, value} of files) this.#nodes.set(value, nodes)
    return files.filter(({nodes, text}) => (node === undefined || nodes.includes(node)) && !isDriverDisc(text))
  }

  /** False if the chosen file is on other nodes. */
  isOn(node: string, answers: Answers): boolean {
    const nodes = this.#nodes.get(first(answers, '--iso') ?? first(answers, 'template') ?? '')
    return nodes === undefined || nodes.includes(node)
  }
}

function sourceQuestions({catalogue, images, resources, type}: WizardContext, files: FileChoices): readonly Question[] {
  const templates = resources.guests
    .filter((guest) => guest.template && guest.type === type && guest.name !== undefined)
    .map(({name = '', node}): Choice => ({value: name, text: name, details: `template on ${node}`}))
    .filter(({value}, at, all) => all.findIndex((other) => other.value === value) === at)
  const toDownload = new Set<string>()
  if (type === 'lxc')
    return [
      {
        key: 'template',
        ask: 'From which template?',
        async choices(answers) {
          const all = [...templates, ...(await files.on(first(answers, '--node')))]
          const downloaded = all.filter(({value}, at) => all.findIndex((other) => other.value === value) === at)
          const others = (await catalogue()).filter(({value}) => !downloaded.some((choice) => choice.value === value))
          for (const {value} of others) toDownload.add(value)
          return [...downloaded, ...others.map((choice) => ({...choice, text: `${choice.text} (download)`}))]
        },
      },
      {key: '--download', follows: (answers) => (toDownload.has(first(answers, 'template') ?? '') ? ['yes'] : [])},
    ]
  const isFrom = (kind: string) => (answers: Answers) => first(answers, '?source') === kind
  return [
    {
      key: '?source',
      ask: 'What should the VM be created from?',
      choices: () => [
        {
          value: 'template',
          text: 'Template',
          details: 'ready in a minute',
          ...(templates.length === 0 && {obstacle: 'no templates found'}),
        },
        {value: 'image', text: 'Cloud image', details: 'downloaded from the Internet; Proxmox VE 8.4 and later'},
        {value: 'iso', text: 'ISO image', details: 'manual installation'},
        {value: 'empty', text: 'Empty disk'},
      ],
    },
    {key: 'template', ask: 'Which template?', when: isFrom('template'), choices: () => templates},
    {key: '--image', ask: 'Which image?', when: isFrom('image'), choices: images},
    {
      key: '--iso',
      ask: 'Which ISO image?',
      when: isFrom('iso'),
      choices: (answers) => files.on(first(answers, '--node')),
      none: () => 'no ISO images: homelab proxmox iso download --help',
    },
    {key: '--empty', follows: (answers) => (isFrom('empty')(answers) ? ['yes'] : [])},
    {
      key: '--os-type',
      ask: 'Which guest OS?',
      when: (answers) => isFrom('iso')(answers) || isFrom('empty')(answers),
      usual: osOf,
      choices: () =>
        Object.entries({[DEFAULT_OS]: 'Linux', ...WINDOWS_RELEASES, other: 'Other'}).map(([value, text]) => ({
          value,
          text,
        })),
    },
  ]
}

/** Questions about user, keys and password: cloud-init for VMs, root for containers. */
function accessQuestions({keys, resources, type}: WizardContext): readonly Question[] {
  const isOffered = (answers: Answers): boolean =>
    type === 'lxc' || first(answers, '?source') === 'template' || first(answers, '?source') === 'image'
  const isWanted = (answers: Answers): boolean => type === 'lxc' || isYes(answers, '?cloud-init')
  // Clones of containers inherit the accounts of their template.
  const hasAccess = (answers: Answers): boolean =>
    isWanted(answers) && !(type === 'lxc' && templateIn(resources, type, answers) !== undefined)
  return [
    {
      ...yesNo('?cloud-init', 'Set up a user with cloud-init?'),
      when: (answers) => type === 'qemu' && isOffered(answers),
    },
    {key: '--user', ask: 'User name:', when: (answers) => type === 'qemu' && isWanted(answers)},
    {
      key: '--ssh-key',
      ask: 'Which SSH key should be authorized?',
      when: (answers) => hasAccess(answers) && keys.length > 0,
      choices: () => [...keys.map((key) => ({value: key, text: key})), {value: '', text: 'None, use a password'}],
    },
    {
      // The command itself prompts for the password, because other users can read command lines.
      key: '--password-stdin',
      follows: (answers) => (hasAccess(answers) && first(answers, '--ssh-key') === undefined ? ['yes'] : []),
    },
    {
      key: '--ip',
      ask: 'IP address, e.g. 192.0.2.10/24, or dhcp:',
      when: isWanted,
      ...(type === 'lxc' ? {usual: () => 'dhcp'} : {suggested: 'dhcp'}),
      check: (text) =>
        text === 'dhcp' || isNetworkAddress(text) ? undefined : 'enter an address with prefix, or dhcp',
    },
    {
      key: '--gateway',
      ask: 'Gateway:',
      when: (answers) => isWanted(answers) && /\//.test(first(answers, '--ip') ?? ''),
      check: (text) => (isIPv4(text) ? undefined : 'enter an IP address'),
    },
  ]
}

function storageChoices({resources, type}: WizardContext, node: string, isClone: boolean): Choice[] {
  const nodeStorages = resources.storages.filter((storage) => storage.node === node)
  const suitable = (storage: (typeof nodeStorages)[number]): string | undefined =>
    !storage.available ? 'not active' : holdsDisksOf(storage, type) ? undefined : `cannot hold ${guestNoun(type)} disks`
  return [
    ...(isClone ? [{value: '', text: 'Same as the template'}] : []),
    ...nodeStorages
      .toSorted((a, b) => Number(suitable(a) !== undefined) - Number(suitable(b) !== undefined))
      .map((storage): Choice => {
        const free = (storage.totalBytes ?? 0) - (storage.usedBytes ?? 0)
        const nodes = resources.storages.filter((other) => other.storage === storage.storage).map((other) => other.node)
        return {
          value: storage.storage,
          text: `${storage.storage.padEnd(widest(nodeStorages.map((entry) => entry.storage)))}  ${formatSize(free)} free, ${storage.shared ? 'shared' : 'local'}`,
          details: `${storage.type ?? 'unknown type'} on ${nodes.join(', ')}`,
          obstacle: suitable(storage),
        }
      }),
  ]
}

/** The answers that can be saved as defaults, by their keys in the configuration. */
export function savedDefaults(answers: Answers): Readonly<Record<string, number | string>> {
  const kept: Record<string, number | string> = {}
  for (const [flag, key] of [
    ['--cores', 'cores'],
    ['--memory', 'memory'],
    ['--disk-size', 'diskSize'],
    ['--storage', 'storage'],
    ['--bridge', 'bridge'],
  ] as const) {
    const value = first(answers, flag)
    if (value !== undefined) kept[key] = key === 'cores' ? Number(value) : value
  }

  return kept
}

const savedText = (answers: Answers): string =>
  Object.entries(savedDefaults(answers))
    .map(([key, value]) => `${key}: ${value}`)
    .join(', ')

/** Formats a size like on the command line: `2GiB`. */
const plainSize = (bytes: number): string => formatSize(bytes).replace(' ', '')
