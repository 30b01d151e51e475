/** The reference of the nested JSON fields of the main commands, from docs/json-results.txt. */

import fs from 'node:fs'
import {code, codeBlock} from './markdown.mjs'

const COMMANDS = [
  'proxmox vm create',
  'proxmox lxc create',
  'proxmox backup run',
  'proxmox cluster status',
  'proxmox snapshot create',
  'proxmox snapshot list',
  'proxmox snapshot show',
  'proxmox snapshot rollback',
  'proxmox snapshot delete',
  'proxmox task wait',
  'proxmox backup audit',
  'autopilot status',
]

/** Returns the page. Run `result-fields.mjs` first. */
export function jsonFieldsPage() {
  const sections = fs.readFileSync(new URL('../../docs/json-results.txt', import.meta.url), 'utf8').split('\n\n')
  const textOf = (isWanted) => sections.filter(isWanted).join('\n\n').trimEnd()
  const blocks = COMMANDS.flatMap((command) => [
    `## homelab ${command}`,
    codeBlock(
      'text',
      textOf((section) => new RegExp(`^${command}(:| [-(])`).test(section)),
    ),
  ])
  const isUsed = (section) => section.startsWith('<') && blocks.join('').includes(section.split(':')[0])
  return [
    '# JSON fields',
    `These are the fields that the main commands print with ${code('--json')}, as paths for jq. [json-results.txt](../json-results.txt) has those of all commands.`,
    [
      '- `?` marks a field that may be absent, `[]` the items of an array, and `*` any key.',
      '- `(results)` is the output for several targets. Each result also has the fields of a single target, unless it failed.',
      '- `(nothing to do)` is a possible output of `--if-exists` and `--if-not-exists`.',
      '- A type such as `<task>` is one of the [shared types](#shared-types).',
    ].join('\n'),
    ...blocks,
    '## Shared types',
    codeBlock(
      'text',
      textOf((section) => isUsed(section) || section.startsWith('<suggestions>')),
    ),
  ]
}
