/** A part that no backup holds would turn its service into a problem, so `init` offers to include or waive each one. */

import type {Choice, Question} from '../../../cli/terminal/questions.js'
import type {AuditFacts} from '../../../domain/audit/facts.js'
import {omittedParts, type OmittedPart} from '../../../domain/audit/omissions.js'
import {isWaived} from '../../../domain/audit/parts.js'
import {sshAddressOf} from '../../../domain/audit/whereabouts.js'
import {compact} from '../../../domain/compact.js'
import {commandTopic, type Guest} from '../../../domain/guest.js'
import {homelab, joinProse, prose, type Prose} from '../../../domain/text/advice.js'
import {serviceOfGuest} from '../../backup/audit/scope.js'
import {accountsFor} from '../../backup/audit/waivers.js'
import {unsavedParts, waiverFor} from '../../backup/catalog/parts.js'
import {quoted, quotedPath} from '../../backup/changes/wording.js'
import {saveEntry, serviceEntry} from '../../config/ignore.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {storesFiles} from '../../core/settings/target.js'
import {backedUpTest} from '../../platforms/files/left-out.js'
import {kindOf} from '../../platforms/service-kinds.js'
import {NO_CLUSTER, readCluster} from '../../restore/survival/cluster-map.js'
import type {InitContext} from './context.js'
import {runCommand} from './run-command.js'

interface UnsavedPart {
  readonly service: ServiceSettings
  /** The entry for `not_backed_up`. */
  readonly waiver: string
  /** Names the service, the part and the reason. */
  readonly text: string
  /** What the owner can do to include it. */
  readonly advice: Prose | undefined
  /** Set if one command includes it. */
  readonly inclusion?: Inclusion | undefined
}

interface Inclusion {
  readonly details: string
  readonly id: string
  readonly argv: readonly string[]
  readonly isFolder?: true
}

/**
 * Asks about each part. With `--yes` or without a terminal, it only names them, and waives nothing.
 * @returns true if the config file may have changed
 */
export async function offerUnsavedParts(init: InitContext, autopilot: Autopilot, mayAsk: boolean): Promise<boolean> {
  const {command} = init
  command.progress.start('look for data that the backups leave out')
  const parts = [...(await ofGuests(autopilot)), ...(await ofApplications(autopilot))]
  command.progress.stop()

  const isAsked = mayAsk && command.prompt.possible
  const open: UnsavedPart[] = []
  for (const part of parts) if (!isAsked || !(await settle(init, autopilot, part))) open.push(part)

  if (open.length > 0) {
    const lines = open.map(({text}) => `  ${text}`)
    const next = prose`Their services are not ok until each component is included or waived. To see how: ${homelab`autopilot status`}`
    await command.warning(joinProse(['no backup will hold these components:', ...lines, next], '\n'))
  }

  return open.length < parts.length
}

/** Returns false if the part is left for later. */
async function settle(init: InitContext, autopilot: Autopilot, part: UnsavedPart): Promise<boolean> {
  const {command, file} = init
  const {advice, inclusion, service, text, waiver} = part
  // The answer to an earlier question may have set it.
  const needsRoot = inclusion?.isFolder === true && !storesFiles((await command.unwrap(init.load({file}))).backup)
  const choices = compact<Choice>([
    inclusion && {value: 'include', text: 'Include it', details: inclusion.details},
    {value: 'later', text: 'Decide later', details: `until then, ${service.name} is not ok`},
    {value: 'waive', text: 'It needs no backup', details: 'adds it to not_backed_up in the config file'},
  ])
  command.note(joinProse(compact([`\n${text}`, inclusion === undefined && advice]), '\n'))
  const {askQuestions} = await import('../../../cli/terminal/questions.js')
  const question = {key: '?part', ask: 'No backup would hold this. What should happen?', choices: () => choices}
  const root: Question = {
    key: '--root',
    ask: 'Folder on this machine in which to store file backups:',
    when: (known) => known['?part']?.[0] === 'include' && needsRoot,
  }
  const answers = (await askQuestions([question, root], {}, command.signal)) ?? {}
  const [answer] = answers['?part'] ?? []
  if (answer === 'include') {
    const folder = (answers['--root'] ?? []).flatMap((typed) => ['--root', typed])
    return (await runCommand(command, inclusion!.id, [...inclusion!.argv, ...folder])) === 0
  }

  if (answer !== 'waive') return false

  const entry = serviceEntry(service, {setting: 'not_backed_up', subject: waiver}, 'part-unsaved')
  await command.unwrap(saveEntry(autopilot, entry, command.environment))
  return true
}

/** If the cluster cannot be read, `status` reports the parts later. */
async function ofGuests(autopilot: Autopilot): Promise<UnsavedPart[]> {
  const facts = await readCluster(autopilot).unwrapOr(NO_CLUSTER)
  const ignore = (await autopilot.installation.auditIgnore?.()) ?? []
  const parts: UnsavedPart[] = []
  for (const subject of facts.audited) {
    const {guest} = subject
    const service = serviceOfGuest(autopilot, guest)
    if (service === undefined) continue

    for (const part of omittedParts(subject, facts)) {
      if (isWaived(part, [], ignore) || accountsFor(autopilot.settings, facts, {guest, part})) continue

      const {disk, folder, name, omission} = part
      const label = folder === undefined || folder === name ? name : `${name} (${folder})`
      parts.push({
        service,
        // A key such as mp0 may stand for another folder one day.
        waiver: folder ?? (disk?.kind === 'unused' ? disk.volume : name),
        text: `${service.name}, ${quotedPath(label)}: ${omission.reason}`,
        advice: omission.advice,
        inclusion: inclusionOf(autopilot, guest, part, facts),
      })
    }
  }

  return parts
}

function inclusionOf(
  autopilot: Autopilot,
  guest: Guest,
  {disk, folder, omission}: OmittedPart,
  facts: AuditFacts,
): Inclusion | undefined {
  const {context, file} = autopilot.settings
  if (disk !== undefined && disk.kind !== 'unused' && omission.fix !== undefined) {
    return {
      details: compact([
        'turns on its backup option',
        guest.type === 'lxc' && 'from the next start of the container',
      ]).join(', '),
      id: `proxmox:${commandTopic(guest.type)}:disk:set`,
      argv: [String(guest.vmid), disk.key, '--backup', ...(context === undefined ? [] : ['--context', context])],
    }
  }

  if (folder?.startsWith('/') !== true || folder.startsWith('/dev/')) return undefined

  return {
    details: `adds a service that backs up the folder from ${guest.node} over SSH`,
    id: 'autopilot:add:folder',
    argv: [folder, '--host', sshAddressOf(guest.node, facts), '--file', file],
    isFolder: true,
  }
}

async function ofApplications({programs, settings}: Autopilot): Promise<UnsavedPart[]> {
  const parts: UnsavedPart[] = []
  for (const service of settings.services) {
    const {layout} = kindOf(service)
    if (!service.backup || layout?.leftOut === undefined) continue

    const roots = (await layout.paths(service, programs)).unwrapOr([])
    const components = await layout.leftOut(service, programs, backedUpTest(service, roots, settings.services))
    for (const component of unsavedParts(components, service)) {
      const {leftOut = '', name, remedy} = component
      parts.push({
        service,
        waiver: waiverFor(component),
        text: `${service.name}, ${quotedPath(name)}: ${quoted(leftOut)}`,
        advice: remedy && prose`To include it: ${remedy}`,
      })
    }
  }

  return parts
}
