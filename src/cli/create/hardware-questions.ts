import {DEFAULT_CPU} from '../../domain/create/vm-hardware.js'
import {defaultDiskFormat} from '../../domain/device/disk-format.js'
import {isNicAddress} from '../../domain/device/net-spec.js'
import type {Answers, Choice, Question} from '../terminal/questions.js'
import type {WizardContext} from './wizard-context.js'

const RANDOM_MAC = 'random'
const CPU_TYPES = {
  host: 'the fastest; live migration needs nodes with the same CPU',
  'x86-64-v3': 'Intel Haswell, AMD Zen and newer',
  [DEFAULT_CPU.type]: 'almost every CPU since 2010',
  kvm64: 'every CPU; too old for some current systems',
}
const DISK_FORMATS = {qcow2: 'supports snapshots', raw: 'a little faster, without snapshots', vmdk: 'for VMware'}
const NIC_MODELS = {
  virtio: 'the fastest; Windows needs a driver',
  e1000: 'Intel; needs no extra driver',
  rtl8139: 'Realtek; for very old systems',
  vmxnet3: 'for guests from VMware',
}

/** The optional hardware step of the `vm create` wizard. Each default answer adds no flag. */
export function hardwareQuestions({resources}: WizardContext): readonly Question[] {
  const when = (answers: Answers): boolean => answers['?hardware']?.[0] === 'yes'
  const isFrom = (source: string, answers: Answers): boolean => answers['?source']?.[0] === source
  const usual = (answers: Answers): Choice => ({
    value: '',
    text: isFrom('template', answers) ? 'Same as the template' : 'Default',
  })
  const among = (values: Readonly<Record<string, string>>) => (answers: Answers) => [
    usual(answers),
    ...Object.entries(values).map(([value, details]) => ({value, text: value, details})),
  ]
  function storesFiles(answers: Answers): boolean {
    const chosen = answers['--storage']?.[0]
    return defaultDiskFormat(resources.storages.find(({storage}) => storage === chosen)?.type) !== undefined
  }

  return [
    {
      key: '?hardware',
      ask: 'Change advanced hardware settings?',
      choices: () => [
        {value: '', text: 'No'},
        {value: 'yes', text: 'Yes', details: 'sockets, CPU type, disk format, NIC model, MAC address, boot order'},
      ],
    },
    {
      key: '--sockets',
      ask: 'CPU sockets:',
      when,
      choices: (answers) => [usual(answers), ...['1', '2', '3', '4'].map((value) => ({value, text: value}))],
    },
    {key: '--cpu', ask: 'CPU type:', when, choices: among(CPU_TYPES)},
    {
      key: '--disk-format',
      ask: 'Disk format:',
      when: (answers) => when(answers) && storesFiles(answers),
      choices: among(DISK_FORMATS),
    },
    {key: '--nic-model', ask: 'NIC model:', when, choices: among(NIC_MODELS)},
    {
      key: '--mac',
      ask: 'MAC address:',
      when,
      usual: () => RANDOM_MAC,
      check: (text) =>
        text === RANDOM_MAC || isNicAddress(text) ? undefined : 'enter a unicast address such as BC:24:11:00:00:01',
    },
    {
      key: '--boot',
      ask: 'Boot order:',
      when,
      choices: (answers) => [
        usual(answers),
        ...(isFrom('iso', answers) ? [{value: 'cdrom,disk', text: 'ISO image, then disk'}] : []),
        {value: 'net,disk', text: 'Network, then disk'},
        {value: 'disk', text: 'Disk only'},
      ],
    },
  ]
}
