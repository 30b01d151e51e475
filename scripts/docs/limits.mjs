import {createRequire} from 'node:module'
import {table} from './markdown.mjs'

const require = createRequire(import.meta.url)
const {LIMITS} = require('../../src/domain/limits.ts')
const {formatSize} = require('../../src/domain/text/size.ts')

/** What each limit applies to, and what happens beyond it. */
const TEXTS = {
  textBytes: [
    'A file or stdin that is read whole: config, resource and guest files, user data, kits, keys, secrets and certificates',
    'It is refused. Split resources or services into several files.',
  ],
  projectFileBytes: ['The config file of a project', 'It is refused. `--no-project` ignores it.'],
  anchorUses: ['Uses of one YAML anchor. Those of nested anchors multiply.', 'The file is refused.'],
  proxmoxAnswerBytes: ['One answer of Proxmox VE. `task log` and `task why` read in pages.', 'The request fails.'],
  downloadedTextBytes: ['A downloaded text, such as a list of checksums', 'The download fails.'],
  agentInputBytes: ['The input of `vm exec`', 'It is refused. Use `vm ssh`.'],
  agentFileBytes: ['A file for `vm file push`', 'It is refused. Use `scp`.'],
  sharedInputBytes: ['The input of `exec` on several guests', 'It is refused.'],
  setupLogBytes: ["The log of a container's setup script", 'Only its end is read.'],
  programOutputBytes: [
    'The output of a program that the autopilot reads whole. Hooks, `command` checks and `command` channels may print any amount.',
    'The program is stopped, and the step fails.',
  ],
  guestProgramOutputBytes: ['The output of an update program in a container', 'The step fails.'],
  databaseScriptOutputBytes: ['The answer of a database, apart from its dump', 'The step fails.'],
  pluginOutputBytes: ['The answer of a plugin', 'The call fails.'],
  bundledPluginBytes: ['A plugin in a recovery bundle', 'It is left out.'],
  remoteListingBytes: [
    'The list of files that restic gets from another host: about three million files',
    'The backup fails. Split the service.',
  ],
  consistencyListingBytes: [
    'The list of files that is compared for changes during a backup: about 500,000 files',
    'The files are not compared, and the backup warns.',
  ],
  replacedFileBytes: ['The files outside the mounts of one container that an update saves', 'The update is refused.'],
  checkedBodyBytes: ['The response that an HTTP check searches for `contains` or `json`', 'The check fails.'],
  registryTags: ['Version tags of one image', 'The image is not checked for newer tags.'],
  registryPages: ['Pages of its tag list', 'The same.'],
  registryPageBytes: ['One such page', 'The same.'],
  dashboardRequestBytes: [
    'A request to the dashboard or the API. A push report may have any size.',
    'The answer is status 413.',
  ],
  dashboardRestoreBytes: ['The files chosen for a restore on the dashboard', 'The same.'],
}

export function limitsPage() {
  const rows = Object.entries(LIMITS).map(([name, value]) => {
    const [subject, beyond] = TEXTS[name]
    return [subject, name.endsWith('Bytes') ? formatSize(value) : value.toLocaleString('en-US'), beyond]
  })
  return [
    '# Limits',
    'These limits keep wrong or hostile input from using up the memory. None of them can be configured.',
    table(['What', 'Limit', 'Beyond it'], rows),
  ]
}
