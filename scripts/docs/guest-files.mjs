/** The reference and the JSON Schemas of guest files. Most keys are flags of `create` and share their descriptions. */

import {createRequire} from 'node:module'
import {keyTable} from './keys.mjs'
import {codeBlock} from './markdown.mjs'

const require = createRequire(import.meta.url)
const z = require('zod/mini')
const {containerOptions, containerSpec} = require('../../src/cli/create/container-options.ts')
const {cloudInitOptions} = require('../../src/cli/create/cloud-init-flags.ts')
const {fileKey} = require('../../src/cli/create/options.ts')
const {vmOptions, vmSpec} = require('../../src/cli/create/vm-options.ts')

/** Keys that have no flag, or that differ from their flag. */
const DESCRIPTIONS = {
  cloudInit: 'Cloud-init settings for the first boot.',
  kind: 'Type of the guest. It is optional here, and tells `homelab proxmox apply` what the file describes.',
  name: 'Name of the guest.',
  options: 'Additional Proxmox VE configuration options, by their API names.',
  sshKeys: 'Public SSH keys to authorize. In `sshKeys`, write the public keys themselves, not file names.',
  tags: 'Tags of the guest.',
  template: 'Template from which to create the guest.',
}

/** Defaults that the help of a flag does not state. They apply to guests that are not cloned from a template. */
const DEFAULTS = {
  bridge: 'vmbr0',
  count: '1',
  firmware: 'uefi for Windows 11, otherwise bios',
  numa: 'false',
  onBoot: 'false',
  protection: 'false',
  sockets: '1',
  swap: '512MiB',
}

const VM_EXAMPLE = `# vm: web.yaml
name: web
template: ubuntu-22.04
memory: 4GiB
tags: [production, web]
cloudInit:
  user: ops
  ip: dhcp`

const CONTAINER_EXAMPLE = `# lxc: resolvers.yaml
- &resolver
  name: dns1
  template: debian-12
  memory: 512
  onBoot: yes
- <<: *resolver
  name: dns2`

/** Converts the help of a flag to the description and default of its key. */
function documentationOf(key, {allowNo, description, type}) {
  const text = description.replace('; repeatable', '')
  if (/default:|by default/i.test(text)) return {description: text}
  if (key in DEFAULTS) return {description: `${text} Default: ${DEFAULTS[key]}.`}
  return {description: text, ...(type === 'boolean' && !allowNo && {default: false})}
}

/** The parser accepts numbers where it expects strings, and the YAML 1.1 words for true and false. */
function allowLooseValues({jsonSchema: node}) {
  if (node.maximum === Number.MAX_SAFE_INTEGER) delete node.maximum
  if (node.type === 'string' && node.enum === undefined) node.type = ['string', 'number']
  if (node.type === 'boolean') {
    delete node.type
    node.enum = [true, false, 'yes', 'no', 'on', 'off']
  }

  delete node.propertyNames
}

function addDescriptions(node, options) {
  const flags = new Map(Object.entries(options).map(([name, option]) => [fileKey(name, option), option.flag]))
  for (const [key, property] of Object.entries(node.properties ?? {})) {
    Object.assign(
      property,
      key in DESCRIPTIONS ? {description: DESCRIPTIONS[key]} : documentationOf(key, flags.get(key)),
    )
    addDescriptions(property, cloudInitOptions)
  }
}

function schemaOf(title, spec, options) {
  const settings = {io: 'input', override: allowLooseValues, target: 'draft-7', unrepresentable: 'any'}
  const {$schema, ...guest} = z.toJSONSchema(spec, settings)
  addDescriptions(guest, options)
  const reference = {$ref: '#/definitions/guest'}
  return {$schema, title, anyOf: [reference, {type: 'array', items: reference}], definitions: {guest}}
}

export function guestJsonSchemas() {
  return {
    vm: schemaOf('VMs for homelab proxmox vm create -f', vmSpec, vmOptions),
    lxc: schemaOf('Containers for homelab proxmox lxc create -f', containerSpec, containerOptions),
  }
}

export function guestFilesPage() {
  const {lxc, vm} = guestJsonSchemas()
  return [
    '# Guest file keys',
    'A guest file describes one VM or container, or a list of them, in YAML or JSON. Pass a guest file to `homelab proxmox vm create -f` or `homelab proxmox lxc create -f`. See the [guide to guest files](../guides/cluster/create-guests.md) for an introduction.',
    [
      '- Flags override the keys of a guest file.',
      '- A key omitted from a guest file takes its value from the machine class or the `defaults` in [config.yaml](configuration.md). The defaults in the tables below apply only if neither the machine class nor `config.yaml` sets a value. A cloned guest keeps the hardware of its template.',
      '- A number without a unit means MiB for memory and GiB for disks.',
      '- Boolean keys accept `true`, `false`, `yes`, `no`, `on` and `off`.',
      '- Editors can validate guest files with [vm.schema.json](../vm.schema.json) and [lxc.schema.json](../lxc.schema.json).',
    ].join('\n'),
    '## VM keys',
    codeBlock('yaml', VM_EXAMPLE),
    keyTable(vm.definitions.guest, (key) => (key === 'cloudInit' ? '#cloud-init-keys' : undefined)),
    '## Cloud-init keys',
    'The cloud-init keys belong under `cloudInit` in the guest file of a VM.',
    keyTable(vm.definitions.guest.properties.cloudInit),
    '## Container keys',
    codeBlock('yaml', CONTAINER_EXAMPLE),
    keyTable(lxc.definitions.guest),
  ]
}
