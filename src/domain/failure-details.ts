/**
 * The `details` of a failure: camelCase keys with plain JSON values. Keys and reasons are listed here, so that a
 * misspelled one does not compile. Scripts read them, so a released name must not change.
 */
export type FailureDetails = {readonly [Key in keyof TypedDetails]?: TypedDetails[Key] | undefined} & {
  readonly [Key in UntypedKey]?: unknown
}

/** The details whose values decide what homelab does next. */
interface TypedDetails {
  readonly reason: FailureReason

  // What the failure is about.
  readonly vmid: number
  readonly vmids: readonly number[]
  readonly names: readonly (string | undefined)[]
  readonly node: string
  readonly storage: string
  readonly template: string
  /** The run that made a backup whose copies share its failed restore test. */
  readonly testedRun: string
  readonly user: string
  /** The flag or key whose value is wrong. */
  readonly field: string
  /** The key that the user probably meant. */
  readonly suggestion: string
  /** An HTTP status, or the status of a guest. */
  readonly status: number | string

  // What is in the way.
  readonly lock: unknown
  /** The UPID of the running task that holds the lock. */
  readonly heldBy: string
  readonly path: string
  readonly privileges: readonly string[]
  readonly linkedClones: readonly {readonly vmid: number; readonly [fact: string]: unknown}[]
  /** The settings that a test guest cannot be isolated from. */
  readonly unknownKeys: readonly string[]
  /** How long a server asks its clients to wait. */
  readonly retryAfterSeconds: number
  /** True if `--overcommit` overrides the refusal. */
  readonly needsOvercommit: boolean
  /** The failed connection attempts. */
  readonly endpoints: readonly {readonly endpoint: string; readonly reason: FailureReason}[]

  // The program that failed.
  readonly program: string
  /** Absent if the program was not started, or was ended by a signal. */
  readonly exitCode: number
  /** The signal that killed the program, such as `SIGKILL`. For `exec`, the guest agent gives its number. */
  readonly signal: number | string
  /** The lines of the error output that explain the failure. Remove secrets from it with `withoutSecrets`. */
  readonly stderr: string

  // How far the work got.
  /** False if the request was interrupted before it was sent. */
  readonly sent: boolean
  /** Present only if the task has ended. */
  readonly exitStatus: string
  /** True if the task belongs to another client. */
  readonly adopted: boolean
  /** True if the task still writes to a thin pool that nothing watches. */
  readonly unwatched: boolean
  /** True if the change was made, and must not be repeated. A creation lists its finished steps instead. */
  readonly done: true | readonly string[]
  readonly failedStep: string
  /** The writes and tasks that succeeded before a read failed. */
  readonly completed: readonly string[]
  /** True if the guest is back although a later step has failed. An update describes the restored data instead. */
  readonly restored: true | object
  /** The changes that `apply` has made, and the number that it had planned. */
  readonly applied: readonly unknown[]
  readonly planned: number
  readonly rolledBack: boolean
  /** True if a failed restore has left a guest. */
  readonly leftBehind: boolean
  readonly logFile: string
  readonly editedFile: string

  // The autopilot.
  /** True if a notification channel asks for a later attempt. */
  readonly isBusy: boolean
  /** True if a notification service has refused for good, as it does for a deleted webhook. */
  readonly isPermanent: boolean
  /** The recipients of a notification channel that should get a message later. */
  readonly retryFor: readonly string[]
  /** True if an ESXi host may have received the request. */
  readonly isSent: boolean
  /** The result of a restore test that says nothing against the backup, and what kept the test from proving more. */
  readonly verdict: 'skipped' | 'unconfirmed'
  readonly obstacle: string
  /** The type of a vSphere fault. */
  readonly fault: string
}

/** The details that are only reported, or whose type depends on the failure. */
type UntypedKey =
  | 'actual'
  | 'address'
  | 'algorithm'
  | 'all'
  | 'arrived'
  | 'backup'
  | 'backupJobs'
  | 'backups'
  | 'blocked'
  | 'bridge'
  | 'bridges'
  | 'bus'
  | 'bytes'
  | 'candidates'
  | 'cards'
  | 'cause'
  | 'changedMeanwhile'
  | 'changes'
  | 'checked'
  | 'class'
  | 'classes'
  | 'cloudInitErrors'
  | 'code'
  | 'command'
  | 'condition'
  | 'conditions'
  | 'conflicts'
  | 'connections'
  | 'container'
  | 'content'
  | 'contexts'
  | 'cpu'
  | 'createdAt'
  | 'damaged'
  | 'deleted'
  | 'dependency'
  | 'device'
  | 'differences'
  | 'disk'
  | 'diskKind'
  | 'disks'
  | 'dockerHost'
  | 'drain'
  | 'durationSeconds'
  | 'endpoint'
  | 'errors'
  | 'expected'
  | 'feature'
  | 'fields'
  | 'file'
  | 'findings'
  | 'first'
  | 'flag'
  | 'freeBytes'
  | 'from'
  | 'guest'
  | 'guests'
  | 'haState'
  | 'holder'
  | 'host'
  | 'id'
  | 'image'
  | 'images'
  | 'interface'
  | 'invalid'
  | 'key'
  | 'known'
  | 'last'
  | 'left'
  | 'line'
  | 'maxBytes'
  | 'method'
  | 'methods'
  | 'minimum'
  | 'missing'
  | 'mountPath'
  | 'name'
  | 'namedBy'
  | 'native'
  | 'neededBytes'
  | 'net'
  | 'newVmid'
  | 'newer'
  | 'nic'
  | 'nics'
  | 'nodes'
  | 'notices'
  | 'offered'
  | 'option'
  | 'otherNode'
  | 'outcome'
  | 'output'
  | 'owner'
  | 'parameter'
  | 'parameters'
  | 'parent'
  | 'pending'
  | 'phase'
  | 'pid'
  | 'place'
  | 'port'
  | 'possible'
  | 'privilege'
  | 'problems'
  | 'processId'
  | 'readBytes'
  | 'rejected'
  | 'release'
  | 'remains'
  | 'replicationJobs'
  | 'repository'
  | 'result'
  | 'return'
  | 'root'
  | 'rootOnly'
  | 'run'
  | 'running'
  | 'safetyCopy'
  | 'savedLog'
  | 'scriptExitCode'
  | 'selectors'
  | 'sentBytes'
  | 'server'
  | 'service'
  | 'setting'
  | 'settings'
  | 'shutdown'
  | 'since'
  | 'sizeBytes'
  | 'slot'
  | 'slots'
  | 'snapState'
  | 'snapshot'
  | 'snapshots'
  | 'storages'
  | 'tags'
  | 'target'
  | 'templates'
  | 'time'
  | 'type'
  | 'unknown'
  | 'unseen'
  | 'updates'
  | 'url'
  | 'urlSizeBytes'
  | 'usedBy'
  | 'value'
  | 'volume'
  | 'volumes'
  | 'votes'
  | 'votesLeft'
  | 'waitedSeconds'
  | 'wanted'
  | 'wantedBytes'
  | 'which'
  | 'wrong'

/** The cause of a failure, which is more specific than its kind. */
export type FailureReason =
  | 'address-taken'
  | 'agent-command-disabled'
  | 'agent-fell-silent'
  | 'agent-frozen'
  | 'agent-not-answering'
  | 'agent-not-configured'
  | 'agent-refused'
  | 'already-exists'
  | 'already-running'
  | 'answer-broken-off'
  | 'archive-damaged'
  | 'archive-unreadable'
  | 'attached-elsewhere'
  | 'backup-in-doubt'
  | 'backup-job'
  | 'backup-limit'
  | 'bind-mount'
  | 'bridge-missing'
  | 'bridge-unknown'
  | 'change-pending'
  | 'checksum'
  | 'checksum-mismatch'
  | 'choice-needed'
  | 'closed'
  | 'cluster-files-read-only'
  | 'credentials-expired'
  | 'credentials-refused'
  | 'dated-in-future'
  | 'deleted'
  | 'dependency-down'
  | 'digest-changed'
  | 'disk-incomplete'
  | 'disk-kind'
  | 'disk-shrink'
  | 'dns'
  | 'file-not-opened'
  | 'file-not-permitted'
  | 'file-too-large'
  | 'first-boot-failed'
  | 'folder-away'
  | 'forbidden'
  | 'foreign-file'
  | 'guest-full'
  | 'guest-locked'
  | 'guest-not-there'
  | 'guest-protected'
  | 'guest-replaced'
  | 'guest-too-slow'
  | 'guest-unknown'
  | 'ha-error'
  | 'ha-groups-in-force'
  | 'ha-rule-invalid'
  | 'has-password'
  | 'has-seed'
  | 'has-snapshots'
  | 'has-user-data'
  | 'image-unknown'
  | 'impossible'
  | 'in-snapshots'
  | 'in-use'
  | 'input-too-large'
  | 'interrupted'
  | 'invalid-parameter'
  | 'invalid-path'
  | 'invalid-user-id'
  | 'is-paused'
  | 'is-running'
  | 'is-template'
  | 'leftover-snapshot'
  | 'linked-clones-exist'
  | 'local-cdrom'
  | 'local-devices'
  | 'local-disks'
  | 'local-storage'
  | 'lock-timeout'
  | 'locked-work-timeout'
  | 'login-refused'
  | 'looks-like-vmid'
  | 'lost'
  | 'lost-guests'
  | 'maintenance-refused'
  | 'missing-id-range'
  | 'missing-path'
  | 'more-disks'
  | 'moved-by-others'
  | 'newer-snapshots'
  | 'no-address'
  | 'no-backup'
  | 'no-boot-disk'
  | 'no-cloud-init-drive'
  | 'no-efi-disk'
  | 'no-free-vmid'
  | 'no-independent-safety-copy'
  | 'no-linked-clones'
  | 'no-live-migration'
  | 'no-memory'
  | 'no-privileges'
  | 'no-quorum'
  | 'no-screen'
  | 'no-serial-port'
  | 'no-size'
  | 'no-storage'
  | 'no-such-file'
  | 'no-such-program'
  | 'no-tools'
  | 'no-wake-address'
  | 'node-full'
  | 'node-gone'
  | 'node-outdated'
  | 'node-silent'
  | 'node-stalled'
  | 'node-too-slow'
  | 'node-unknown'
  | 'node-unreachable'
  | 'not-a-template'
  | 'not-as-planned'
  | 'not-attached'
  | 'not-built-here'
  | 'not-connected'
  | 'not-enabled'
  | 'not-for-linked-clones'
  | 'not-found'
  | 'not-in-safety-copy'
  | 'not-looked'
  | 'not-on-storage'
  | 'not-rolled-back'
  | 'not-running'
  | 'other-guest-type'
  | 'not-simulated'
  | 'not-started'
  | 'not-testable'
  | 'nothing-done'
  | 'older-daemon'
  | 'only-listed'
  | 'original-damaged'
  | 'other'
  | 'other-guest'
  | 'other-node'
  | 'own-connection'
  | 'passed-through'
  | 'pool-filled'
  | 'pool-full'
  | 'pool-unknown'
  | 'privilege-missing'
  | 'process-unknown'
  | 'program-exited'
  | 'program-failed'
  | 'program-not-executable'
  | 'proxy'
  | 'qemu-start-failed'
  | 'raw-mount'
  | 'reference-missing'
  | 'refused'
  | 'release'
  | 'repacked'
  | 'replaces-volume'
  | 'replicated'
  | 'request-too-large'
  | 'reset'
  | 'restore-incomplete'
  | 'restore-open'
  | 'retention-differs'
  | 'root-only'
  | 'second-factor'
  | 'second-factor-refused'
  | 'see-log'
  | 'serial-port-pending'
  | 'serves-storage'
  | 'share-login-refused'
  | 'share-not-exported'
  | 'shared-container'
  | 'shared-destination'
  | 'shutdown-in-progress'
  | 'size-differs'
  | 'snapshot-exists'
  | 'snapshot-incomplete'
  | 'snapshot-left'
  | 'snapshot-missing'
  | 'snapshot-unknown'
  | 'source'
  | 'source-changed'
  | 'source-empty'
  | 'source-running'
  | 'source-size'
  | 'source-unusable'
  | 'ssh'
  | 'state'
  | 'still-there'
  | 'storage-added-inactive'
  | 'storage-content'
  | 'storage-disabled'
  | 'storage-feature'
  | 'storage-full'
  | 'storage-inactive'
  | 'storage-not-on-node'
  | 'storage-not-online'
  | 'storage-option-fixed'
  | 'storage-skipped'
  | 'storage-unknown'
  | 'target-unreachable'
  | 'task-died'
  | 'task-failed'
  | 'task-not-started'
  | 'task-stopped'
  | 'task-unknown'
  | 'template'
  | 'ticket-needed'
  | 'ticket-refused'
  | 'timeout'
  | 'tls'
  | 'tmpdir-denied'
  | 'token-policy'
  | 'typo'
  | 'unfinished'
  | 'unhealthy'
  | 'unprotected-upload'
  | 'unreachable'
  | 'unrecorded-container'
  | 'untrusted'
  | 'use-unknown'
  | 'used-by-ha'
  | 'vanished'
  | 'vmid-out-of-range'
  | 'vmid-taken'
  | 'vmid-used-before'
  | 'volume-content'
  | 'volume-missing'
  | 'volume-of-other'
  | 'volume-protected'
  | 'volume-unknown'
  | 'waits-for-removal'
  | 'wakes-itself'
  | 'wrong-backup'
  | 'wrong-status'
  | 'would-lose-data'
