import {TEST_TAG} from '../../../../domain/restore-test/test-guest.js'
import {
  NODE_OPERATIONS,
  testVmRestore,
  type NodeOperation,
  type NodeScope,
} from '../../../../domain/shell/node-commands.js'
import {deployAllows, type AutopilotSettings} from '../../../core/settings/settings.js'
import {TEST_POOL} from '../../../platforms/proxmox/deployed.js'
import type {AccessNeeds, Need, Purpose} from '../needs.js'
import type {GateRule} from './program.js'

/** A group of operations that the deployed autopilot is allowed to run on the nodes over SSH. */
interface NodeGrant {
  /**
   * Describes this SSH permission in the plan that `deploy` prints. The text completes the sentence "the key may …".
   */
  readonly text: string
  readonly operations: readonly NodeOperation[]
  readonly scope: NodeScope
  /** Limits this SSH permission to guests whose config has a line matching each pattern, such as `unprivileged: 1`. */
  readonly guestLines?: readonly string[]
  /** Set if this SSH permission amounts to root access on the nodes. The text explains why. */
  readonly isRootBecause?: string
}

const ANY_STORAGE = String.raw`[a-zA-Z][\w.-]*`
const NOTHING: NodeScope = {vmids: '(?!)', storages: '(?!)'}
/** Guest config line that marks an unprivileged container. Root in a privileged container can take over its node. */
const UNPRIVILEGED = 'unprivileged: 1'
/**
 * Matches the tag that marks a guest as created for a restore test. Checking the VMID would not be enough, because the
 * user's own guests can have VMIDs in the range for restore tests.
 */
const TEST_GUEST = `tags: (?:.*;)?${TEST_TAG}(?:;.*)?`
const SET_INIT_OPTIONS = 'set the user, working directory and stop signal'
const PRIVILEGED_IS_ROOT = 'root in a privileged container can take over its node'

/**
 * Returns the operations that the autopilot's SSH key is allowed to run on the nodes. If there are none, the key is not
 * installed on the nodes.
 */
export function nodeGrants(settings: AutopilotSettings, needs: AccessNeeds): NodeGrant[] {
  if (needs.nodes.length === 0) return []

  const guests = new Guests(settings, needs)
  return [
    {text: 'test the connection', operations: [NODE_OPERATIONS.ping, NODE_OPERATIONS.identify], scope: NOTHING},
    {
      text: 'list the mounts of the nodes, for the disaster forecast',
      operations: [NODE_OPERATIONS.locateFolders],
      scope: NOTHING,
    },
    ...archiveGrants(guests),
    ...updateGrants(guests),
    ...testGrants(guests),
    ...restoreGrants(guests),
    ...initGrants(guests),
    ...secretGrants(guests),
  ]
}

/** Builds the allowlist of commands that the autopilot's SSH key may run on a node. */
export function gateRules(grants: readonly NodeGrant[]): GateRule[] {
  return grants.flatMap(({guestLines, operations, scope, text}) =>
    operations.map(({words, ...options}): GateRule => {
      const filled = words.map((word) => (typeof word === 'string' ? word : {pattern: word(scope)}))
      const word = filled.findIndex((slot) => typeof slot !== 'string' && slot.pattern.includes(scope.vmids))
      return {
        purpose: text,
        words: filled,
        ...options,
        ...(guestLines !== undefined && {guest: {word, lines: guestLines}}),
      }
    }),
  )
}

function archiveGrants(guests: Guests): NodeGrant[] {
  const {checksumArchive, readAndChecksumArchive, readArchive} = NODE_OPERATIONS
  const backedUp = guests.withPrivileges('backups')
  // The SSH key reads backup archives for two purposes: to copy them to other destinations, and to list or restore
  // single files of a container.
  const read = [...guests.withNodes('copies'), ...backedUp.filter(isContainer)]
  return [
    ...guests.grant(backedUp, (guestNames) => `compute checksums of the backups of ${guestNames}`, [checksumArchive]),
    ...guests.grant(read, (guestNames) => `read the backups of ${guestNames}`, [readArchive, readAndChecksumArchive]),
  ]
}

function updateGrants(guests: Guests): NodeGrant[] {
  const run = [NODE_OPERATIONS.runInContainer]
  const updated = guests.withNodes('updates')
  const privileged = updated.filter((need) => guests.isPrivileged(need))
  const others = updated.filter((need) => !privileged.includes(need))
  const describe = (guestNames: string) => `run any program (for updates) in the containers ${guestNames}`
  return [
    ...guests.grant(others, describe, run, {guestLines: [UNPRIVILEGED]}),
    ...guests.grant(privileged, describe, run, {
      isRootBecause: PRIVILEGED_IS_ROOT,
    }),
  ]
}

function testGrants(guests: Guests): NodeGrant[] {
  const {addInitOptions, removeLxcLines, removePassthrough, runInContainer} = NODE_OPERATIONS
  const tested = guests.withPrivileges('restore tests')
  if (tested.length === 0) return []

  const {first, last} = guests.settings.restoreTests.vmids
  const scope = {...NOTHING, vmids: rangePattern(first, last)}
  const testGuests = `the test guests (VMIDs ${first}-${last})`
  const containers = tested.filter(isContainer)
  const vms = guests.withNodes('root-only restores').filter((need) => !isContainer(need) && hasGuest(tested, need))
  const grants: NodeGrant[] = [
    ...guests.grant(vms, (guestNames) => `create test guests from the backups of ${guestNames}`, [
      testVmRestore(scope.vmids, TEST_POOL, TEST_TAG),
    ]),
    {
      text: `remove passthrough devices and hook scripts from ${testGuests}`,
      operations: [removeLxcLines, removePassthrough],
      scope,
      guestLines: [TEST_GUEST],
    },
  ]
  if (containers.length === 0) return grants

  grants.push({
    text: `${SET_INIT_OPTIONS} of ${testGuests}`,
    operations: [addInitOptions],
    scope,
    guestLines: [TEST_GUEST],
  })
  const run = {text: `run any program in ${testGuests}`, operations: [runInContainer], scope}
  // Since Proxmox VE 9, an API token cannot restore a privileged container, so no test guest can be privileged.
  return guests.needs.facts.release < 9 && containers.some((need) => guests.isPrivileged(need))
    ? [...grants, {...run, guestLines: [TEST_GUEST], isRootBecause: PRIVILEGED_IS_ROOT}]
    : [...grants, {...run, guestLines: [TEST_GUEST, UNPRIVILEGED]}]
}

function restoreGrants(guests: Guests): NodeGrant[] {
  const {configureGuest, dropUpload, finishUpload, readIdRanges, restore, startCompressedUpload, testPath} =
    NODE_OPERATIONS
  const isEnabled = ({service = ''}: Need): boolean => deployAllows(guests.settings, 'restore_as_root', {name: service})
  const rootOnly = guests.withNodes('root-only restores').filter(isEnabled)
  const uploaded = guests.withNodes('copies').filter(isEnabled)
  // Permission to upload a backup archive is equivalent to root access. A crafted archive can contain root-only guest
  // settings such as `args` and `dev0`, which Proxmox VE applies even when an API token restores it.
  const asRoot = {
    storages: ANY_STORAGE,
    isRootBecause:
      'deploy.restore_as_root is on, so an intruder could restore a forged archive that gives a guest access to the disks of the node',
  }
  return [
    ...guests.grant(
      rootOnly,
      (guestNames) => `restore ${guestNames} as root`,
      [restore, configureGuest, testPath, readIdRanges],
      asRoot,
    ),
    ...guests.grant(
      uploaded,
      (guestNames) => `upload copies of ${guestNames}`,
      [startCompressedUpload, finishUpload, dropUpload],
      asRoot,
    ),
  ]
}

function initGrants(guests: Guests): NodeGrant[] {
  const selected = guests.withPrivileges('restores in place').filter(isContainer)
  const asRoot = guests
    .withNodes('root-only restores')
    .filter(isContainer)
    .filter(({service = ''}) => deployAllows(guests.settings, 'restore_as_root', {name: service}))
  // A node cannot tell a restored container from other new ones, so only a key with root's power may change those.
  if (asRoot.length > 0) selected.push(...asRoot, {purpose: 'restores as new guests'})

  return guests.grant(selected, (guestNames) => `${SET_INIT_OPTIONS} of ${guestNames}`, [
    NODE_OPERATIONS.addInitOptions,
  ])
}

function secretGrants(guests: Guests): NodeGrant[] {
  const {readStorageKey, readStoragePassword, readSystemFiles} = NODE_OPERATIONS
  const backedUp = guests.withPrivileges('backups')
  const grants = guests.grant(
    backedUp,
    (guestNames) => `read the encryption keys of the backup storages of ${guestNames}`,
    [readStorageKey],
  )
  if (guests.settings.deploy?.storage_passwords === true) {
    const isRootBecause =
      'deploy.storage_passwords is on, so an intruder could use a storage password to upload a forged backup and restore it'
    const describe = (guestNames: string) => `read the passwords of the backup storages of ${guestNames}`
    grants.push(...guests.grant(backedUp, describe, [readStoragePassword], {isRootBecause}))
  }

  if (guests.withNodes('system files').length === 0) return grants

  const text = 'read the system files of the nodes, including any passwords in fstab and APT sources'
  return [...grants, {text, operations: [readSystemFiles], scope: NOTHING}]
}

/** Builds the permissions of the autopilot's SSH key, by selecting the guests that need each kind of access. */
class Guests {
  constructor(
    readonly settings: AutopilotSettings,
    readonly needs: AccessNeeds,
  ) {}

  withNodes(purpose: Purpose): Need[] {
    return this.needs.nodes.filter((need) => need.purpose === purpose)
  }

  withPrivileges(purpose: Purpose): Need[] {
    return this.needs.privileges.filter((need) => need.purpose === purpose)
  }

  /**
   * True if a container is privileged. If its config is unknown, returns false, which gives the autopilot's SSH key
   * less access rather than more.
   */
  isPrivileged({service = ''}: Need): boolean {
    const config = this.needs.facts.guests.get(service)?.config
    return config !== undefined && Number(config['unprivileged']) !== 1
  }

  /**
   * Returns a rule that lets the autopilot's SSH key run `operations` on the selected guests and their backup storages.
   * The list is empty if no guest is selected.
   */
  grant(
    selected: readonly Need[],
    describe: (guestNames: string) => string,
    operations: readonly NodeOperation[],
    {storages, ...more}: Partial<Pick<NodeGrant, 'guestLines' | 'isRootBecause'> & Pick<NodeScope, 'storages'>> = {},
  ): NodeGrant[] {
    if (selected.length === 0) return []

    const {defaultStorages, guests, vmids: existing} = this.needs.facts
    // Matches any VMID that is not in use yet. This lets the SSH key access future guests, but not existing guests that
    // the config file excludes.
    const future = String.raw`(?!${anyOf(existing)}\b)[1-9]\d*`
    const vmids = [...new Set(selected.map(({guest}) => guest?.vmid ?? future))].join('|')
    const used = selected.flatMap(({service}) =>
      service === undefined ? defaultStorages : (guests.get(service)?.backupStorages ?? []),
    )
    const names = [...new Set(selected.map(({service}) => service ?? 'future guests'))].join(', ')
    return [{text: describe(names), operations, scope: {vmids, storages: storages ?? anyOf(used)}, ...more}]
  }
}

function isContainer({guest}: Need): boolean {
  return guest?.type === 'lxc'
}

function hasGuest(needs: readonly Need[], {service}: Need): boolean {
  return needs.some((need) => need.service === service)
}

/**
 * Returns a regular expression that matches any of the words. Words with special characters are dropped, so that an
 * untrusted storage ID from the server cannot inject regex syntax.
 */
function anyOf(words: readonly (number | string)[]): string {
  const valid = [...new Set(words.map(String))].filter((word) => /^\w[\w.-]*$/.test(word))
  return valid.length === 0 ? '(?!)' : `(?:${valid.map((word) => word.replaceAll('.', '[.]')).join('|')})`
}

/** Returns a pattern for a range of positive integers, e.g. `9\d\d|1000` for 900 to 1000. */
function rangePattern(first: number, last: number): string {
  const blocks: string[] = []
  for (let start = first; start <= last;) {
    let digits = 0
    while (start % 10 ** (digits + 1) === 0 && start + 10 ** (digits + 1) - 1 <= last) digits++
    blocks.push(`${start / 10 ** digits}${String.raw`\d`.repeat(digits)}`)
    start += 10 ** digits
  }

  return blocks.join('|')
}
