import {isIPv4} from 'node:net'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {checkNewNames, vmidTaken} from '../../domain/create/names.js'
import {isDriverDisc, DEFAULT_OS} from '../../domain/create/vm-hardware.js'
import {WINDOWS_RELEASES} from '../../domain/create/windows.js'
import {defined} from '../../domain/defined.js'
import {guestNoun, commandTopic} from '../../domain/guest.js'
import {checkGuestName} from '../../domain/guest/name.js'
import {checkVmid} from '../../domain/guest/vmid.js'
import {nodeObstacle} from '../../domain/node/node.js'
import {canHoldDisks, type NodeStorage} from '../../domain/storage/storage.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {formatSize, parseSize, type SizeUnit} from '../../domain/text/size.js'
import {asPercent} from '../output/human.js'
import type {Answers, Choice, Question} from '../terminal/questions.js'
import {hardwareQuestions} from './hardware-questions.js'
import type {WizardContext} from './wizard-context.js'

/** The default of typed answers. Like `DEFAULT_CHOICE`, it adds no flag. */
const DEFAULT = 'default'
const DEFAULT_CHOICE: Choice = {value: '', text: 'Default'}
const NO_KEY = 'none'
const KEY_FLAGS = ['--ssh-key', '--ssh-key-agent', '--ssh-key-url', '--no-ssh-key']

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

/** Lets a typed question be answered with `DEFAULT`. */
const optional = (question: Question): Question => ({
  ...question,
  usual: () => DEFAULT,
  check: (text, answers) => (text === DEFAULT ? undefined : question.check?.(text, answers)),
})
const sizeCheck = (unit: SizeUnit) => (text: string) =>
  parseSize(text, {unit}).match(
    () => undefined,
    ({message}) => message,
  )
const distinct = (choices: readonly Choice[]): Choice[] =>
  choices.filter(({value}, at) => choices.findIndex((other) => other.value === value) === at)

/** The node that was chosen, or the only one; undefined if the command will choose it. */
function chosenNode({nodes}: ClusterResources, answers: Answers): string | undefined {
  return first(answers, '--node') ?? (nodes.length === 1 ? nodes[0]?.node : undefined)
}

/**
 * Questions about node, name, source and size of a new guest. They only collect arguments: a default answer adds no
 * flag and predicts no value, because only the command knows the result of its template, defaults and placement.
 * @param isNamed true if the command line contains the name
 */
export function creationQuestions(wizard: WizardContext, isNamed: boolean): readonly Question[] {
  const {resources, settings, type} = wizard
  const noun = guestNoun(type)
  const nodes = resources.nodes.toSorted((a, b) => naturalOrder(a.node, b.node))

  return [
    {
      key: '--node',
      ask: `Which node should the ${noun} run on?`,
      when: () => nodes.length > 1,
      choices: () => [
        {value: '', text: 'Automatic', details: `the best node for the source and size of the ${noun}`},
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
    optional({
      key: '--vmid',
      ask: 'VMID:',
      check(text) {
        const taken = vmidTaken(Number(text), resources.guests)
        if (taken !== undefined) return taken.message
        return checkVmid(Number(text), 'VMID').match(
          () => undefined,
          ({message}) => message,
        )
      },
    }),
    ...sourceQuestions(wizard),
    optional({
      key: '--cores',
      ask: 'CPU cores:',
      check: (text) =>
        /^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= 128 ? undefined : 'enter a number from 1 to 128',
    }),
    optional({key: '--memory', ask: 'Memory:', check: sizeCheck('MiB')}),
    optional({key: '--disk-size', ask: 'Size of the disk:', check: sizeCheck('GiB')}),
    {
      key: '--storage',
      ask: 'Which storage?',
      choices: (answers) => [DEFAULT_CHOICE, ...storageChoices(wizard, chosenNode(resources, answers))],
    },
    {
      key: '--bridge',
      ask: 'Which network (bridge)?',
      async choices(answers) {
        const bridges = await wizard.bridges(chosenNode(resources, answers))
        return distinct([DEFAULT_CHOICE, ...bridges.map((bridge) => ({value: bridge, text: bridge}))])
      },
    },
    ...(type === 'qemu' ? hardwareQuestions(wizard) : []),
    ...accessQuestions(wizard),
    yesNo('--start', `Start the ${noun} when it is ready?`),
    {
      key: '?end',
      ask(answers) {
        const node = chosenNode(resources, answers)
        return `Create ${first(answers, 'name') ?? `the ${noun}`}${node === undefined ? '' : ` on ${node}`}?`
      },
      choices(answers) {
        const node = chosenNode(resources, answers)
        const saved = Object.entries(savedDefaults(resources, answers)).map(([key, value]) => `${key}: ${value}`)
        const save = {
          value: `save:${node}`,
          text: `Create, and save as defaults for ${node}`,
          details: saved.join(', '),
        }
        return [
          {value: 'create', text: 'Create'},
          ...(settings.file === undefined || saved.length === 0 ? [] : [save]),
          {
            value: 'cancel',
            text: 'Cancel',
            details: `later: ${String(homelab`proxmox ${commandTopic(type)} create --help`)}`,
          },
        ]
      },
    },
  ]
}

function templateChoices({resources, type}: WizardContext): Choice[] {
  return resources.guests
    .filter((guest) => guest.template && guest.type === type && guest.name !== undefined)
    .map(({name = '', node}) => ({value: name, text: name, details: `template on ${node}`}))
}

/** The ISO images or template files that the chosen node can use, except ISO images that only contain drivers. */
async function fileChoices(wizard: WizardContext, answers: Answers): Promise<readonly Choice[]> {
  const node = first(answers, '--node')
  const files = await wizard.files()
  return files.filter(({nodes, text}) => (node === undefined || nodes.includes(node)) && !isDriverDisc(text))
}

/** The first choice is the default, and must have an SSH server. Many container templates, such as Alpine's, have none. */
function debianFirst(catalog: readonly Choice[]): Choice[] {
  const debian = catalog.filter(({value}) => /^debian-\d+(?:$|-standard)/.test(value))
  return distinct([...debian.toSorted((a, b) => naturalOrder(b.value, a.value)), ...catalog])
}

function sourceQuestions(wizard: WizardContext): readonly Question[] {
  async function templates(answers: Answers): Promise<Choice[]> {
    const files = wizard.type === 'lxc' ? await fileChoices(wizard, answers) : []
    const catalog = debianFirst(await wizard.catalog()).map((choice) => ({
      ...choice,
      text: `${choice.text} (download)`,
    }))
    return distinct([...templateChoices(wizard), ...files, ...catalog])
  }

  if (wizard.type === 'lxc') return [{key: 'template', ask: 'From which template?', choices: templates}]

  const isFrom = (kind: string) => (answers: Answers) => first(answers, '?source') === kind
  return [
    {
      key: '?source',
      ask: 'What should the VM be created from?',
      choices: () => [
        {value: 'template', text: 'Template or cloud image', details: 'no installation needed'},
        {value: 'iso', text: 'ISO image', details: 'manual installation'},
        {value: 'empty', text: 'Empty disk'},
      ],
    },
    {key: 'template', ask: 'Which template?', when: isFrom('template'), choices: templates},
    {
      key: '--iso',
      ask: 'Which ISO image?',
      when: isFrom('iso'),
      choices: (answers) => fileChoices(wizard, answers),
      none: () => prose`no ISO images: ${homelab`proxmox iso download --help`}`,
    },
    {key: '--empty', follows: (answers) => (isFrom('empty')(answers) ? ['yes'] : [])},
    {
      key: '--os-type',
      ask: 'Which guest OS?',
      when: (answers) => isFrom('iso')(answers) || isFrom('empty')(answers),
      choices: () => [
        {...DEFAULT_CHOICE, details: 'Linux, unless the name of the ISO image indicates Windows'},
        {value: DEFAULT_OS, text: 'Linux'},
        ...Object.entries(WINDOWS_RELEASES).map(([value, text]) => ({value, text})),
        {value: 'other', text: 'Other'},
      ],
    },
  ]
}

/** Questions about user, keys and password: cloud-init for VMs, root for containers. */
function accessQuestions(wizard: WizardContext): readonly Question[] {
  const {defaultKey, keys, type} = wizard
  const isWanted = (answers: Answers): boolean => type === 'lxc' || isYes(answers, '?cloud-init')
  // Clones of containers inherit the accounts of their template.
  const isContainerClone = (answers: Answers): boolean =>
    type === 'lxc' && templateChoices(wizard).some(({value}) => value === first(answers, 'template'))
  const withoutKey = (answers: Answers): string[] => (first(answers, '?key') === NO_KEY ? ['yes'] : [])
  return [
    {
      ...yesNo('?cloud-init', 'Set up a user with cloud-init?'),
      when: (answers) => first(answers, '?source') === 'template',
    },
    optional({key: '--user', ask: 'User name:', when: (answers) => type === 'qemu' && isWanted(answers)}),
    {
      key: '?key',
      ask: 'Which SSH key should be authorized?',
      when: (answers) => isWanted(answers) && !isContainerClone(answers) && !KEY_FLAGS.some((flag) => flag in answers),
      choices: () => [
        ...(defaultKey === undefined
          ? []
          : [{...DEFAULT_CHOICE, details: `${defaultKey}, unless the template has a key`}]),
        ...keys.map((key) => ({value: key, text: key})),
        {value: NO_KEY, text: 'None, use a password', details: 'any keys of the template stay authorized'},
      ],
    },
    {key: '--ssh-key', follows: (answers) => (answers['?key'] ?? []).filter((key) => key !== NO_KEY)},
    {key: '--no-ssh-key', follows: withoutKey},
    // The command itself prompts for the password, because other users can read command lines.
    {key: '--password-stdin', follows: withoutKey},
    optional({
      key: '--ip',
      ask: 'IP address, e.g. 192.0.2.10/24, or dhcp:',
      when: isWanted,
      check: (text) =>
        text === 'dhcp' || isNetworkAddress(text) ? undefined : 'enter an address with prefix, or dhcp',
    }),
    {
      key: '--gateway',
      ask: 'Gateway:',
      when: (answers) => isWanted(answers) && /\//.test(first(answers, '--ip') ?? ''),
      check: (text) => (isIPv4(text) ? undefined : 'enter an IP address'),
    },
  ]
}

/** The storages of a node, or else of all nodes. Unsuitable ones come last. */
function storageChoices({resources, type}: WizardContext, node: string | undefined): Choice[] {
  const storages = resources.storages.filter((storage) => node === undefined || storage.node === node)
  const whyUnsuitable = (storage: NodeStorage): string | undefined => {
    if (!storage.available) return 'not active'
    return canHoldDisks(storage, type) ? undefined : `cannot hold ${guestNoun(type)} disks`
  }

  const choices = storages
    .toSorted((a, b) => Number(whyUnsuitable(a) !== undefined) - Number(whyUnsuitable(b) !== undefined))
    .map((storage): Choice => {
      const free = `${formatSize((storage.totalBytes ?? 0) - (storage.usedBytes ?? 0))} free, `
      // A local storage has different free space on each node.
      const space = node !== undefined || storage.shared ? free : ''
      const nodes = resources.storages.filter((other) => other.storage === storage.storage).map((other) => other.node)
      return {
        value: storage.storage,
        text: `${storage.storage.padEnd(widest(storages.map((entry) => entry.storage)))}  ${space}${storage.shared ? 'shared' : 'local'}`,
        details: `${storage.type ?? 'unknown type'} on ${nodes.join(', ')}`,
        obstacle: whyUnsuitable(storage),
      }
    })
  return distinct(choices)
}

/**
 * The answers that can be saved as defaults of the guest's node; none if the node is not known yet. Defaults apply to
 * both VMs and containers, so this leaves out sizes, and a storage that holds only one kind.
 */
export function savedDefaults(resources: ClusterResources, answers: Answers): Readonly<Record<string, string>> {
  const node = chosenNode(resources, answers)
  if (node === undefined) return {}

  const chosen = resources.storages.find(
    (storage) => storage.node === node && storage.storage === first(answers, '--storage'),
  )
  const suitsBoth = chosen !== undefined && canHoldDisks(chosen, 'qemu') && canHoldDisks(chosen, 'lxc')
  return defined({storage: suitsBoth ? chosen.storage : undefined, bridge: first(answers, '--bridge')})
}
