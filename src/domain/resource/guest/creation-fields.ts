import * as z from 'zod/mini'
import {numberedNames} from '../../create/names.js'
import type {Dictionary} from '../../dictionary.js'
import type {GuestType} from '../../guest.js'
import {withoutLabel} from '../../text/lines.js'
import {FLAG, isOn, TEXT, TEXTS, textWhere, type Field} from '../fields.js'
import type {Mistake} from '../format.js'
import {isDocument, type Document} from '../resource.js'
import {countUpAddresses} from './counted.js'

const atCreation = (description: string, {schema} = TEXT): Field => ({
  schema,
  description: `${description} Only applies at creation.`,
})

const USER_DATA_PATH = 'The path is relative to this file, and must stay inside the applied folder.'

const STATE: Field = {
  schema: textWhere((text) => text === 'running' || text === 'stopped', 'write running or stopped'),
  description: 'Start the guest (running) or shut it down (stopped). Without this key, the power state is left alone.',
  toFile: (key, value) => (key === 'state' ? value : undefined),
  toApi: (value) => (value === null ? {} : {state: String(value)}),
}

/** The keys that describe how a guest is created, and its power state. Only `template` is exported. */
export function creationFields(type: GuestType): Dictionary<Field> {
  const forVms = {
    iso: atCreation('ISO image to install from, e.g. local:iso/debian.iso.'),
    image: atCreation('Disk image to create the VM from: a URL, or a volume ID such as local:import/debian.qcow2.'),
    imageStorage: atCreation('Storage to download the image to.'),
    checksum: atCreation('Checksum of the image, e.g. sha256:DIGEST.'),
    empty: atCreation('Create the VM with an empty disk and no operating system.', FLAG),
    secureBoot: atCreation('Enroll the Secure Boot keys. They are enrolled by default only for Windows.', FLAG),
    tpm: atCreation('Add a TPM 2.0 device.', FLAG),
    userData: atCreation(`Cloud-config file or script to start the VM with. ${USER_DATA_PATH}`),
  }
  const forContainers = {
    oci: atCreation('OCI image to create the container from, e.g. docker.io/library/nginx:1.27.'),
    download: atCreation('Download the template if it is not on any storage yet, which is the default.', FLAG),
    templateStorage: atCreation('Storage to download the template or OCI image to.'),
    sshKeys: atCreation('Public SSH keys to authorize for root: the keys themselves, not file names.', TEXTS),
    userData: atCreation(`Script to start the container with, which runs once as root (needs SSH). ${USER_DATA_PATH}`),
  }
  return {
    template: atCreation('Template to create the guest from. A missing one from the catalog is built or downloaded.'),
    linked: atCreation("Create a linked clone, which shares the template's disks.", FLAG),
    class: atCreation('Machine class, a named set of guest settings in your config file.'),
    storage: atCreation('Storage for the disks that name none.'),
    ...(type === 'qemu' ? forVms : forContainers),
    userDataCommand: {
      schema: z.union([z.string(), z.array(z.string())]),
      description: 'Command that prints user data with secrets, instead of userData. It runs only to create the guest.',
    },
    count: {
      schema: textWhere((text) => /^(?:[1-9]\d?|100)$/.test(text), 'write a number from 1 to 100'),
      description:
        'Describe this many guests, named NAME-1, NAME-2 and so on. A vmid and static IP addresses count up too.',
    },
    start: atCreation('Start the guest when it is complete. To keep it running, use state.', FLAG),
    rmOnFailure: atCreation('Delete the new guest if a step of its setup fails.', FLAG),
    state: STATE,
  }
}

/** True if a document says what to create its guest from. A machine class must then contain a source. */
export function hasSource(document: Document): boolean {
  return isOn(document['empty']) || ['class', 'image', 'iso', 'oci', 'template'].some((key) => key in document)
}

/** True for a guest as `export` prints it, which has no header then. Nobody writes these options by hand. */
export function isExportedGuest({options, vmid}: Document): boolean {
  return vmid !== undefined && isDocument(options) && (options['smbios1'] ?? options['arch']) !== undefined
}

/** The documents of the single guests that a document with `count` describes. */
export function expandCount(document: Document): Document[] {
  const {count, name, vmid} = document
  if (count === undefined) return [document]
  return numberedNames(String(name), Number(count))
    .unwrapOr([])
    .map((numbered, index) => ({
      ...document,
      ...countUpAddresses(document, index).unwrapOr({}),
      name: numbered,
      ...(vmid !== undefined && {vmid: String(Number(vmid) + index)}),
    }))
}

/** Finds the contradictions among the keys of `creationFields`. */
export function creationMistakes(document: Document): Mistake[] {
  const {count, isTemplate, mac, name, nets, start, state, userData, userDataCommand} = document
  const mistakes: Mistake[] = []
  const add = (key: string, message: string, remedy: string) => mistakes.push({path: [key], message, remedy})
  if (count !== undefined && (typeof name !== 'string' || expandCount(document).length === 0)) {
    add('count', 'needs a name that can be numbered', 'write a name of letters, digits and hyphens')
  }

  if (Number(count) > 1 && /(?<![\da-f:])(?:[\da-f]{2}:){5}[\da-f]{2}(?![\da-f:])/i.test(JSON.stringify([mac, nets]))) {
    add('count', 'conflicts with a static MAC address', 'remove the address, or describe each guest')
  }

  const counted = Array.from({length: Number(count ?? 0)}, (_, index) => countUpAddresses(document, index))
  const failed = counted.find((result) => result.isErr())?.error
  if (failed !== undefined) {
    add('count', `is too high: ${withoutLabel(failed.message, '--count')}`, 'start at another address, or lower it')
  }

  if (isOn(isTemplate) && (isOn(start) || state === 'running')) {
    add(isOn(start) ? 'start' : 'state', 'conflicts with isTemplate', 'remove it, because a template cannot run')
  }

  if (typeof userData === 'string' && /\n|^#/.test(userData)) {
    add('userData', 'takes a file, not its content', 'save it next to this file, and write its name')
  }

  if (userData !== undefined && userDataCommand !== undefined) {
    add('userDataCommand', 'conflicts with userData', 'remove one of them')
  }

  const userDataKey = ['userData', 'userDataCommand'].find((key) => document[key] !== undefined)
  if (userDataKey !== undefined && isOn(isTemplate)) {
    add(userDataKey, 'conflicts with isTemplate', 'use "template build --user-data", which also resets the machine ID')
  }

  if (userDataKey !== undefined && start !== undefined && !isOn(start)) {
    add(
      'start',
      `conflicts with ${userDataKey}, which starts the guest`,
      'use "state: stopped" to shut it down afterwards',
    )
  }

  if (isOn(start) && state === 'stopped') add('start', 'conflicts with state: stopped', 'remove one of them')
  return mistakes
}
