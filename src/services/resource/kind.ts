import type {Result, ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {UserData} from '../../domain/guest-config/user-data.js'
import type {Outdated} from '../../domain/guest/made-from.js'
import type {Format} from '../../domain/resource/format.js'
import type {ReplacementRecord} from '../../domain/resource/guest/replacement.js'
import type {StagedRecords} from '../../domain/resource/network/staged-record.js'
import type {Change, Desired, Resource, ResourceId, SecretReference} from '../../domain/resource/resource.js'
import type {Patch, Settings, Value} from '../../domain/resource/settings.js'
import type {StateFile} from '../../domain/state-file.js'
import type {CloudImage} from '../../domain/template/image-catalog.js'
import type {Prose} from '../../domain/text/advice.js'
import type {Secret} from '../../domain/text/secret.js'
import type {EntryRequest} from '../../repositories/entry.js'
import type {Pve} from '../../repositories/pve.js'
import type {ClusterReader} from '../../repositories/resource/reader.js'
import type {ContainerCreateRequest, VmCreateRequest} from '../create/request.js'
import type {ApplyOptions} from '../operation/plan.js'
import type {Builder} from '../template/unfinished-builds.js'

/** Everything about one kind of resource: its file format, and how to read and change it. */
export interface ResourceKind extends Format {
  /** The action that puts pending settings into effect. Default: `restart`. */
  readonly pendingUntil?: 'reload' | 'restart'
  /** Lists the resources. A kind that the release does not have is empty. */
  list(reader: ClusterReader): ResultAsync<ResourceListing, Failure>
  /**
   * Reads one resource.
   * @param id a guest can also be named, and is returned with its VMID as the ID
   * @param desired allows to skip requests for settings that it does not name. Without it, everything is read
   * @returns undefined only if it is certain that the resource does not exist. A failure makes it unknown
   */
  read(reader: ClusterReader, id: string, desired?: Desired): ResultAsync<Resource | undefined, Failure>
  /** Returns a function that normalizes a value for comparison. An undefined value stands for the default. */
  comparer(reader: ClusterReader): ResultAsync<Comparer, Failure>
  /** Checks a change with GET requests only. It must refuse whatever the server would, as far as that can be known. */
  assess(change: Change, context: PlanContext): ResultAsync<Assessment, Failure>
  /**
   * Makes a change, which was computed from a fresh read just before. If the run is interrupted after any request, another run
   * must reach the same state. After `create`, the engine updates the settings that still differ.
   */
  write(change: Change, context: WriteContext): ResultAsync<void, Failure>
  /** The setting that a resource may have, although `read` could not see it. */
  hiddenSetting?(reader: ClusterReader, resource: Resource): ResultAsync<HiddenSetting | undefined, Failure>
  /** The resources that a write request can change, also as a side effect. The history reads them before and afterwards. */
  touchedBy(request: EntryRequest): 'all' | readonly string[]
  /** True if a request overwrites the data of the resources that it touches, which no undo brings back. */
  replacesData?(request: EntryRequest): boolean
  /** True for a resource that files describe inside its owner. */
  isNested?(id: string): boolean
  /** True if the ID of a recorded resource now belongs to another one, which an undo must leave alone. */
  isReplaced?(recorded: Settings, present: Settings): boolean
  /** Describes the work that an interrupted run left undone, even if no setting differs. */
  unfinished?(
    desired: Desired,
    present: Resource | undefined,
    context: PlanContext,
  ): ResultAsync<string | undefined, Failure>
  /** Completes a comparison with what the settings do not show, such as the source of a guest. */
  review?(comparison: Comparison, context: PlanContext): ResultAsync<Comparison, Failure>
  /** Waits while another job is creating the resource, and gives up if that job seems to have ended. */
  awaitCreation?(change: Change, context: WriteContext): Promise<Result<void, Failure>>
  /** Facts to report that are not differences, such as a guest that has moved to another node. */
  notes?(desired: Desired, present: Resource): string[]
  /** The resources that these settings name. The engine checks that they exist after the run. */
  references?(id: string, settings: Settings): Reference[]
  /** True if a secret of an existing resource is never replaced, not even with `sendSecrets`. */
  keepsSecret?(key: string, present: Resource): boolean
  /** The settings of the create command that a new resource gets, unless its file names them. */
  creationDefaults?(patch: Patch): Settings
  /** Lower ranks are created first and deleted last. Resources of equal rank are sorted by ID. */
  rank?(change: Change): number
  /** Puts the pending settings into effect, and waits until the resource is running again. */
  restart?(resource: Resource, context: WriteContext): ResultAsync<void, Failure>
  /** True if the file set with this name created the resource. Kinds without this method are never pruned. */
  belongsTo?(resource: Resource, set: string): boolean
}

/** The desired state of a resource, compared with its current state. */
export interface Comparison {
  readonly desired: Desired
  readonly present: Resource | undefined
  /** Absent if there is nothing to do. */
  readonly change?: Change
  /** Describes the work that an interrupted run left undone. */
  readonly unfinished?: string
  /** How a guest was made from something else than its file names. That is no difference. */
  readonly outdated?: readonly Outdated[]
  /** True for a guest that was to be replaced, but is known to match its file. */
  readonly isSkipped?: boolean
  readonly notes?: readonly string[]
}

/** The members of a kind that the history uses. */
export type RecordedKind = Pick<
  ResourceKind,
  'isNested' | 'kind' | 'list' | 'read' | 'replacesData' | 'secrets' | 'touchedBy'
>

export type Comparer = (key: string, value: Value | undefined) => string

/** A resource that another one names. The kind `guest` stands for a VM or a container. */
export interface Reference extends ResourceId {
  /** The API key that names it. */
  readonly key?: string
  /** True if Proxmox VE accepts a missing target, so that it only causes a warning. */
  readonly isLoose?: boolean
}

export interface ResourceListing {
  readonly ids: readonly string[]
  /** Why the list may be incomplete, such as a missing privilege or an offline node. */
  readonly gaps: readonly Gap[]
}

export interface Gap extends Failure {
  /** Set if only IDs with this prefix can be missing, such as `pve3/`. */
  readonly idPrefix?: string
}

/** A reason not to make a change. `apply` then changes nothing at all, whereas `undo` skips only the refused change. */
export interface Refusal {
  /** Use `invalid-parameter` for a mistake in the file. The message need not name the resource. */
  readonly failure: Failure
  /** The API key that cannot be changed. Absent if the whole change is refused. */
  readonly key?: string
  /** The possible value that is closest to the desired one. Default: the current value. */
  readonly closest?: Value
}

export interface Assessment {
  readonly refusals?: readonly Refusal[]
  /** How the change is made, if that is not obvious. */
  readonly notes?: readonly string[]
  /** Side effects that the user should know, as sentences without the name of the resource. */
  readonly warnings?: readonly Prose[]
  /** The parts of the change that `undo` cannot revert. */
  readonly irreversible?: readonly Prose[]
  /** True if data is lost. */
  readonly destructive?: boolean
  /** True if the change can block access to the nodes. */
  readonly canLockOut?: boolean
  /** The node that the plan shows for a new guest. */
  readonly node?: string
}

/** The user's options, and callbacks for local resources such as secrets. */
export interface ApplySettings {
  /** Name of the set of files. Guests that it creates are marked with it. */
  readonly set?: string
  /** True if `set` comes from the path of the files, so that another checkout of them has another one. */
  readonly isSetDerived?: boolean
  /** The names of the guests and groups to delete and create again. */
  readonly replace?: readonly string[] | undefined
  /** Also replace the guests that are known to match their files. */
  readonly force?: boolean
  readonly replacements?: ReplacementRecords
  /** Delete the guests that `set` has created and that are no longer described. */
  readonly prune?: boolean
  /** The VMIDs of guests that cannot be read, and are taken not to belong to `set`. */
  readonly unrelated?: ReadonlySet<string>
  /** Delete guests even without a recent backup. */
  readonly allowNoBackup?: boolean
  /** Create guests that have no source with empty disks. */
  readonly emptyDisks?: boolean
  /** Refuse to change the root-only options of guests, even as root@pam. */
  readonly refuseRootOptions?: boolean
  /** The number of guests to create at the same time. Default: 1. */
  readonly parallel?: number
  /** Restart the guests that have pending changes. */
  readonly restart?: boolean
  /** Also send the secrets of resources that already exist. */
  readonly sendSecrets?: boolean
  /** Present when a recorded change is reverted: its start, in ms since 1970. */
  readonly undoOf?: number
  /** With `undoOf`: also skip changes that are only temporarily refused, because reverting a lockout cannot wait. */
  readonly isUrgent?: boolean
  /** Remembers across runs which network changes this machine has staged and not applied yet. */
  readonly staged?: StagedRecords
  /** Called for every secret before the first write, and never for a preview. */
  readSecret?(reference: SecretReference, desired: Desired): PromiseLike<Result<Secret, Failure>>
  /** Builds the request of `vm create` or `lxc create` for a guest with a source, with the user's defaults and classes. */
  guestRequest?(desired: Desired, password?: Secret): ResultAsync<ContainerCreateRequest | VmCreateRequest, Failure>
  /** Builds a missing VM template from the catalog, as `vm create` does. */
  readonly templates?: TemplateBuilder
  /** Runs one change, and tells the user when it begins and ends. */
  readonly watch?: (
    change: Change,
    context: PlanContext,
    run: () => ResultAsync<void, Failure>,
  ) => ResultAsync<void, Failure>
  /** Stores a secret that the server shows only once, and tells the user where it is. */
  keepSecret?(name: string, secret: Secret): Result<void, Failure>
  /** Runs changes that can block access to the nodes, and reverts them unless the user confirms that access still works. */
  readonly guard?: (changes: readonly Change[], run: () => ResultAsync<void, Failure>) => ResultAsync<void, Failure>
}

/** The replacements that this machine has begun for a set of files, and not finished. */
export interface ReplacementRecords {
  list(): Result<ReplacementRecord[], Failure>
  of(vmid: number): StateFile<ReplacementRecord>
}

/** A VM whose template was not found. */
export interface MissingSource {
  readonly pve: Pve
  readonly request: VmCreateRequest
  readonly notFound: Failure
}

/** `check` and `build` fail with `notFound` if the catalog has no such image, and otherwise like `template build`. */
export interface TemplateBuilder {
  /** See `FirstBoot`. */
  readonly agentTimeoutMs: number | undefined
  builder(): Builder
  catalog(): ResultAsync<CloudImage[], Failure>
  /** Checks that the template can be built, without changing anything. */
  check(missing: MissingSource): ResultAsync<unknown, Failure>
  build(missing: MissingSource): ResultAsync<unknown, Failure>
}

export interface PlanContext extends ApplySettings {
  readonly reader: ClusterReader
  /**
   * All changes of the plan, because one change can create a resource that another refers to. Empty while they are
   * being computed.
   */
  readonly changes: readonly Change[]
  /** The desired state of the whole run, including the resources that do not change. */
  readonly described?: readonly Desired[]
  /** Once the plan is made: the nodes that it shows for new guests, by `keyOf`. */
  readonly plannedNodes?: ReadonlyMap<string, string>
  /** While the plan is applied: the output of a guest's `userDataCommand`. */
  userDataOf?(desired: Desired): UserData | undefined
}

export interface WriteContext extends PlanContext {
  readonly wait: ApplyOptions
  /** The secrets of a change as parameters. */
  secretsOf(change: Change): Readonly<Record<string, string>>
  /** Makes another change of the plan before its turn, when it then has nothing left to do. */
  writeEarly(change: Change): ResultAsync<void, Failure>
  /** Brings a resource that no file describes into a state. */
  reach(goal: Desired): ResultAsync<void, Failure>
}

export type PlannedWrite = (wait: ApplyOptions) => ResultAsync<void, Failure>

/** Kinds that are changed together. */
export interface ResourceStage {
  readonly kinds: readonly ResourceKind[]
  /**
   * Makes all changes of the stage, including its deletions, for kinds whose changes take effect together.
   * @param write reads the resource again, and makes what is left of the change
   * @param recheck only reads it again, and returns what is left. It fails if someone else has changed the same settings
   */
  run?(
    changes: readonly Change[],
    context: WriteContext,
    write: (change: Change) => ResultAsync<void, Failure>,
    recheck: (change: Change, context: PlanContext) => ResultAsync<Change | undefined, Failure>,
  ): ResultAsync<void, Failure>
  /** Creations that can run at the same time. */
  readonly parallel?: {
    isIndependent(change: Change): boolean
    /** Plans them together, so that they do not count on the same VMID or space. Returns one write for each change. */
    plan(changes: readonly Change[], context: WriteContext): ResultAsync<PlannedWrite[], Failure>
  }
  /** True if the stage runs after all others, and after their deletions. */
  readonly isLast?: boolean
}

/** A setting that Proxmox VE may hide from the login. */
export interface HiddenSetting {
  /** The key in a file. */
  readonly key: string
  readonly cause: Failure
  /** The values that the login would have seen. */
  readonly ruledOut: readonly string[]
}
