/** The reference and the JSON Schema of config.yaml. */

import {createRequire} from 'node:module'
import {keySections} from './keys.mjs'
import {codeBlock} from './markdown.mjs'

const require = createRequire(import.meta.url)
// The descriptions are registered in the CommonJS copy of zod, which the sources load.
const z = require('zod/mini')
const {configurationSchema} = require('../../src/config/format/schema.ts')

const EXAMPLE = `currentContext: lab
contexts:
  lab:
    endpoints: [https://pve1.lan:8006, https://pve2.lan:8006]
    token: {id: ops@pve!laptop, secretCommand: pass show proxmox}
    defaults: {storage: local-lvm, bridge: vmbr0}
machineClasses:
  worker: {template: ubuntu-22.04, cores: 4, memory: 8GiB}`

export function configurationJsonSchema() {
  return z.toJSONSchema(configurationSchema, {io: 'input', target: 'draft-7'})
}

export function configurationPage() {
  return [
    '# Client configuration',
    'The file `config.yaml` stores your clusters, your logins and the defaults for new guests. Run `homelab config path` to find it.',
    codeBlock('yaml', EXAMPLE),
    'A project file named `.homelab.yaml` or `homelab.yaml` accepts the same keys as `config.yaml`. Contexts and images in a project file are ignored until you run `homelab config trust`.',
    'Flags override [environment variables](environment.md), which override the project file, which overrides `config.yaml`.',
    'Relative file paths in a config file are resolved from the folder of that file. In the headings below, `<name>` stands for a name that you choose. Editors can validate `config.yaml` with [config.schema.json](../config.schema.json).',
    ...keySections(configurationJsonSchema(), 'Top-level keys'),
  ]
}
