import {HARMLESS_RAW_KEYS, INIT_KEYS, INIT_VALUE} from '../raw-lxc-keys.js'
import locateFolders from './locate-folders.sh'
import publishUpload from './publish-upload.sh'
import {namedScript} from './script-name.js'
import {shellScript} from './script.js'

/** The guests and storages to which an operation may be applied, as regular expressions. */
export interface NodeScope {
  readonly vmids: string
  readonly storages: string
}

/** A word that the caller fills in. Returns the regular expression of the values that a restricted key may use. */
type Slot = (scope: NodeScope) => string

export interface NodeOperation {
  readonly words: readonly (Slot | string)[]
  /** The allowed extra arguments: anything, or pairs of an option and its value, as regular expressions. */
  readonly rest?: 'any' | readonly (readonly [option: string, value: string])[]
  /** Options of `rest` that must be present. */
  readonly required?: readonly string[]
  /**
   * Saved settings that `rest` must override. `word` is the index of the backup volume. `keys` is a regular expression
   * that matches the key at the start of a line of the backup's guest config.
   */
  readonly overrides?: {readonly word: number; readonly keys: string}
}

declare const isListed: unique symbol
/** A command for a node. Only `nodeCommand` returns one, so the policy of a restricted key knows every command. */
export type NodeCommand = readonly string[] & {readonly [isListed]: true}

const vmid: Slot = ({vmids}) => vmids
const archive: Slot = ({storages, vmids}) =>
  String.raw`(?:${storages}):backup/vzdump-(?:qemu|lxc)-(?:${vmids})-[\d_-]+\.(?:tar|tgz|vma)(?:\.(?:gz|lzo|zst))?`
/** Also matches the backups on a Proxmox Backup Server. */
const vmBackup: Slot = (scope) =>
  String.raw`${archive(scope)}|(?:${scope.storages}):backup/vm/(?:${scope.vmids})/[\dTZ:-]+`
const oneOf = (pattern: string): Slot => {
  return () => pattern
}

const storageFile = (end: string): Slot => {
  return ({storages}) => String.raw`/etc/pve/priv/storage/(?:${storages})\.${end}`
}

const sh = (script: string) => ['sh', '-c', script, 'sh']
/** A pipeline in the script fails if any of its commands does. */
const bash = (script: string) => ['bash', '-o', 'pipefail', '-c', script, 'bash']

/** Sets `$file` to the path of the volume `$1`. Anyone who can write to a shared storage could put a link there. */
const FIND_FILE = 'file=$(pvesm path "$1") && test -f "$file" && test ! -L "$file" || exit'
/** Prints the file, and its SHA-256 to stderr. One pass does both, so that the file cannot be swapped in between. */
const PRINT_AND_HASH = '{ tee /dev/fd/3 <"$file" | sha256sum >&2; } 3>&1'
/** Drops the file from the page cache, so that the next read comes from the medium. */
const DROP_CACHE = 'sync "$file"; dd if="$file" iflag=nocache count=0 2>/dev/null'
/** `prefix-checksum` drains its input, because closing the pipe would abort the checksum of the entire file. */
const FILTER =
  'case $2 in from) tail -c "+$3";; prefix-checksum) head -c "$3" | sha256sum && cat >/dev/null;; *) "$2" -q -d -c;; esac'
const FILTER_WORDS = [archive, oneOf('from|prefix-checksum|gzip|lzop|zstd'), oneOf(String.raw`\d+`)]
/** A restore aborts its task when it cannot print the log. Without output, it survives a lost connection. */
const QUIET = sh('"$@" >/dev/null')
const PRINT_IF_PRESENT = sh('cat "$1" 2>/dev/null || test ! -e "$1"')
const PASSTHROUGH = String.raw`(?:(?:args|hookscript|ivshmem|(?:dev|hostpci|ide|mp|parallel|sata|scsi|serial|usb|virtio|virtiofs)\d+),?)+`

const keyPattern = (key: string): string => key.replaceAll('.', '[.]')
const KEEP_LXC_LINES = ['lxc.idmap', ...HARMLESS_RAW_KEYS].map((key) => `/^${keyPattern(key)}:/b;`).join('')
/**
 * Appends pairs of key and value to the config of container `$1`. The path names its node `$2`, so that a wrong SSH
 * address does not change a container of another server.
 */
export const ADD_LXC_LINES = String.raw`file="/etc/pve/nodes/$2/lxc/$1.conf"; shift 2; test -f "$file" && printf "%s: %s\n" "$@" >>"$file"`

/** Prints the SHA-256 of the volume `$1`, and then `executable` if it is. Prints nothing if it does not exist. */
export const INSPECT_SNIPPET = `file=$(pvesm path "$1") || exit
if [ -e "$file" ]; then sha256sum <"$file" || exit; fi
if [ -x "$file" ]; then echo executable; fi`
/**
 * Stores stdin as the volume `$1` with the mode `$2`, if its SHA-256 is `$3`: a lost connection looks like the end of
 * the input. Renaming replaces a link instead of following it. `pvesm list` mounts the storage and creates its folders.
 */
export const WRITE_SNIPPET = `pvesm list "\${1%%:*}" --content snippets >/dev/null && file=$(pvesm path "$1") || exit
part=$(mktemp "\${file%/*}/.upload.XXXXXX") || exit
trap 'rm -f "$part"' EXIT
cat >"$part" && test "$(sha256sum <"$part")" = "$3  -" && chmod "$2" "$part" && mv -fT "$part" "$file"`

/** Sets `$file` to the path of the volume `$1`. With `set -C`, a link that appears at `$file.tmp` is not followed. */
const PREPARE_UPLOAD = 'file=$(pvesm path "$1") && mkdir -p "${file%/*}" && rm -f "$file.tmp" && set -C'
/** Prints the sizes of the volume `$1` and of its unfinished upload, with 0 for a missing file. */
const MEASURE_ARCHIVE = `file=$(pvesm path "$1") || exit
for path in "$file" "$file.tmp"; do if [ -e "$path" ]; then stat -c %s "$path" || exit; else echo 0; fi; done`
export const UPLOAD_STORED = 'stored'
export const UPLOAD_EXISTS = 'exists'
const PUBLISH_UPLOAD = shellScript([publishUpload], {UPLOAD_EXISTS, UPLOAD_STORED})

/** Lists the failed units of systemd, one per line. A unit in a crash loop is `activating (auto-restart)` instead. */
export const FAILED_UNITS =
  "systemctl list-units --state=failed,auto-restart --plain --no-legend | sed 's/ .*/ failed/'"
export const FAILED_UNITS_IF_SYSTEMD = namedScript(
  'list-failed-units',
  `command -v systemctl >/dev/null || exit 0; ${FAILED_UNITS}`,
)

/** Prints the path and the base64 contents of each file, and of the files in each folder. Missing paths are normal. */
export const PRINT_FILES = `for path; do for file in "$path" "$path"/*; do
if [ -f "$file" ]; then printf '%s ' "$file"; head -c 262144 -- "$file" | base64 -w0; echo; fi
done; done`
const NETWORK_PATHS = ['/etc/network/interfaces', '/etc/network/interfaces.d', '/etc/hosts', '/etc/hostname']
/** Settings that a new installation does not have. A node may lack any of them. */
export const BOOT_PATHS = [
  '/etc/fstab',
  '/etc/kernel/cmdline',
  '/etc/default/grub',
  '/etc/default/grub.d',
  '/etc/modprobe.d',
  '/etc/modules',
  '/etc/modules-load.d',
  '/etc/apt/sources.list',
  '/etc/apt/sources.list.d',
]
export const COROSYNC_KEY = '/etc/corosync/authkey'
const READ_SYSTEM_FILES = [...sh(PRINT_FILES), ...NETWORK_PATHS, ...BOOT_PATHS]

/**
 * Everything that the autopilot runs as root on a node. Scripts are constant, and values are passed as arguments, so that the
 * forced command of a deployed key can check a request without interpreting shell code.
 */
export const NODE_OPERATIONS = {
  ping: {words: ['true']},
  identify: {words: ['sh', '-c', 'whoami && hostname']},

  checksumArchive: {words: [...bash(`${FIND_FILE}; ${DROP_CACHE}; sha256sum <"$file"`), archive]},
  readArchive: {words: [...bash(`${FIND_FILE}; ${FILTER} <"$file"`), ...FILTER_WORDS]},
  readAndChecksumArchive: {words: [...bash(`${FIND_FILE}; ${PRINT_AND_HASH} | ${FILTER}`), ...FILTER_WORDS]},
  // Only the sender knows whether all data has arrived, so it finishes or drops the upload. No upload replaces a backup.
  startCompressedUpload: {words: [...bash(`${PREPARE_UPLOAD} && zstd -q -c >"$file.tmp"`), archive]},
  finishUpload: {words: [...bash('file=$(pvesm path "$1") && test ! -e "$file" && mv "$file.tmp" "$file"'), archive]},
  dropUpload: {words: [...bash('file=$(pvesm path "$1") && rm -f "$file.tmp"'), archive]},
  // For `backup download` and `backup upload`. No policy allows these three.
  startUpload: {words: [...bash(`${PREPARE_UPLOAD} && cat >"$file.tmp"`), archive]},
  measureArchive: {words: [...bash(MEASURE_ARCHIVE), archive]},
  publishUpload: {words: [...bash(PUBLISH_UPLOAD), archive], rest: 'any'},

  runInContainer: {words: ['pct', 'exec', vmid, '--'], rest: 'any'},
  // Neither the API nor pct can change raw LXC lines.
  removeLxcLines: {
    words: ['sed', '-i', `${KEEP_LXC_LINES}/^lxc[.]/d`, ({vmids}) => String.raw`/etc/pve/lxc/(?:${vmids})\.conf`],
  },
  addInitOptions: {
    words: [...sh(ADD_LXC_LINES), vmid, oneOf(String.raw`[\w-]+`)],
    rest: INIT_KEYS.map((key) => [keyPattern(key), INIT_VALUE] as const),
  },
  removePassthrough: {words: [oneOf('qm|pct'), 'set', vmid, '--delete', oneOf(PASSTHROUGH)]},

  restore: {words: [...QUIET, oneOf('pct|qm|qmrestore'), (scope) => `restore|create|${vmBackup(scope)}`], rest: 'any'},
  configureGuest: {words: [oneOf('qm|pct'), 'set', vmid], rest: 'any'},
  // No policy allows these two, because a hook script runs as root.
  inspectSnippet: {words: sh(INSPECT_SNIPPET), rest: 'any'},
  writeSnippet: {words: sh(WRITE_SNIPPET), rest: 'any'},
  testPath: {words: ['test', '-e', oneOf('/.*')]},
  probePath: {words: ['sh', '-c', 'test -e "$0" && echo yes || echo no', oneOf('/.*')]},
  locateFolders: {words: sh(shellScript([locateFolders])), rest: 'any'},
  readIdRanges: {words: ['cat', oneOf('/etc/sub[ug]id')]},

  readSystemFiles: {words: READ_SYSTEM_FILES},
  // The corosync key lets any host join the cluster, so no policy allows this.
  readSystemFilesAndKey: {words: [...READ_SYSTEM_FILES, COROSYNC_KEY]},
  readStorageKey: {words: [...PRINT_IF_PRESENT, storageFile('enc')]},
  readStoragePassword: {words: [...PRINT_IF_PRESENT, storageFile('pw')]},
  // For node upgrades, which never run in a deployed autopilot. No policy allows it.
  anyCommand: {words: [], rest: 'any'},
} satisfies Record<string, NodeOperation>

type NodeOperationName = keyof typeof NODE_OPERATIONS

/**
 * Narrows `restore` to what a restore test sends for a VM: every NIC is disconnected, the VM does not start with its
 * node, no device or script is added, and no guest is replaced.
 * @param testVmids regular expression of the VMIDs of test guests
 */
export function testVmRestore(testVmids: string, pool: string, tag: string): NodeOperation {
  const words = [...QUIET, 'qm', 'create', oneOf(testVmids), '--archive', vmBackup]
  return {
    words,
    required: ['--pool', '--protection', '--tags', '--unique'],
    overrides: {word: words.length - 1, keys: String.raw`net\d+(?=:)|onboot(?=: 1)`},
    rest: [
      ['--(?:name|storage)', String.raw`\w[\w.;+-]*`],
      ['--tags', String.raw`${tag};[\w.;+-]*`],
      ['--(?:numa|onboot|protection)', '0'],
      ['--(?:balloon|memory)', String.raw`\d+`],
      ['--hotplug', '[a-z0-9,]+'],
      ['--boot', 'order=[a-z0-9;]+'],
      ['--pool', pool],
      ['--(?:agent|unique)', '1'],
      [String.raw`--net\d+`, String.raw`(?=.*,link_down=1(?:,|$))\w[\w=:.,;-]*`],
      [String.raw`--usb\d+`, 'spice'],
      [String.raw`--serial\d+`, 'socket'],
    ],
  }
}

/** Returns the command of an operation. `values` fill its slots in order, and the remaining ones follow. */
export function nodeCommand(name: NodeOperationName, ...values: readonly (number | string)[]): NodeCommand {
  const remaining = values.map(String)
  const words = NODE_OPERATIONS[name].words.map((word) => (typeof word === 'string' ? word : (remaining.shift() ?? '')))
  return [...words, ...remaining] as readonly string[] as NodeCommand
}

/** True if `nodeCommand` has built the command for this operation. */
export function isOperation(name: NodeOperationName, command: readonly string[]): boolean {
  return NODE_OPERATIONS[name].words.every((word, index) => typeof word !== 'string' || word === command[index])
}
