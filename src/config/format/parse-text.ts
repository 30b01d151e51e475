import type {Result} from 'neverthrow'
import {dictionary} from '../../domain/dictionary.js'
import type {FileSettings} from '../configuration.js'
import type {ConfigProblem} from '../problem.js'
import {crossChecks} from './cross-checks.js'
import {keysAt} from './known-keys.js'
import {parseChecked} from './parse-checked.js'
import {configurationSchema} from './schema.js'
import {settingsOf, type Folders} from './settings-of.js'

/**
 * Parses and validates the text of a config file. An empty file is valid. Fails with all problems and their positions.
 */
export function parseText(text: string, folders: Folders): Result<FileSettings, ConfigProblem[]> {
  return parseChecked(text, folders.file, {
    schema: configurationSchema,
    knownKeys: (path) => keysAt(configurationSchema, path),
    remedyAt: (path) =>
      path.at(-2) === 'hosts' ? HOST_REMEDY : (REMEDIES[path.slice(2).join('.')] ?? REMEDIES[String(path.at(-1))]),
    crossChecks,
  }).map((raw) => settingsOf(raw, folders))
}

const HOST_REMEDY = 'use a name or an address, e.g. pve1.lan'

const REMEDIES = dictionary<string>({
  memory: 'use a number (MiB), or a size, e.g. 4GiB',
  diskSize: 'use a number (GiB), or a size, e.g. 40GiB',
  endpoints: 'use a list of URLs, e.g. [https://pve1.lan:8006]',
  'placement.memoryCeiling': 'use a percentage from 1 to 1000',
  vmids: 'use a range, e.g. 8000-8099',
  'ssh.port': 'use a number from 1 to 65535',
  'ssh.user': 'use a user name, e.g. root',
  osType: 'use an OS type of Proxmox VE, e.g. l26 for Linux',
  firmware: 'use bios or uefi',
})
