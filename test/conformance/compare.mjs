/** Compares a response of the simulator with a recorded response. README.md defines the levels L1 to L4. */

/** Keys whose numeric values depend on load, hardware or time. */
const VOLATILE_NUMBERS = new Set([
  'cpu',
  'mem',
  'memhost',
  'freemem',
  'netin',
  'netout',
  'diskread',
  'diskwrite',
  'used',
  'avail',
  'free',
  'used_fraction',
  'disk',
  'wait',
  'idle',
  'time',
  'localtime',
  'pid',
  'pstart',
  'starttime',
  'endtime',
  'ctime',
  'snaptime',
  'mtime',
  'timestamp',
  'cgroup-mode',
  'next-run',
])
/** Keys whose values differ between runs, whatever their type. */
const VOLATILE_VALUES = new Set([
  'digest',
  'ticket',
  'CSRFPreventionToken',
  'loadavg',
  'mhz',
  'flags',
  'model',
  'kversion',
  'current-kernel',
  'boot-info',
  'ksm',
  'ssl_fingerprint',
  'running-machine',
  'running-qemu',
  'blockstat',
  'nics',
  'vmgenid',
  'utc',
])
/** Keys of comma-separated lists, which Proxmox returns in random order. */
const UNORDERED_LISTS = new Set(['content', 'privs', 'nodes'])

/** Replacements for text that differs between runs, applied in this order. */
const TEXT_MASKS = [
  [/UPID:([\w.-]+):[0-9A-F]{8}:[0-9A-F]{8,9}:[0-9A-F]{8}:/g, 'UPID:$1:#:#:#:'],
  [/PVE:([^:\s]+):[0-9A-F]{8}::[A-Za-z0-9+/=]+/g, 'PVE:$1:#::#'],
  [/\b[0-9A-F]{8}:[A-Za-z0-9+/]{43}(?![A-Za-z0-9+/])/g, '<csrf>'],
  [/\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b/gi, '<uuid>'],
  [/\b(?:[0-9A-F]{2}:){31}[0-9A-F]{2}\b/gi, '<fingerprint>'],
  [/\b(?:[0-9A-F]{2}:){5}[0-9A-F]{2}\b/gi, '<mac>'],
  [/\b(?!0{40}\b)[0-9a-f]{40}\b/g, '<sha1>'],
  [/(vzdump-(?:qemu|lxc)-\d+-)\d{4}_\d\d_\d\d-\d\d_\d\d_\d\d/g, '$1<date>'],
  [/\b[A-Z][a-z]{2} [A-Z][a-z]{2} +\d+ \d\d:\d\d:\d\d \d{4}\b/g, '<date>'],
  [/\b\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(?:Z|[+-]\d\d:?\d\d)?/g, '<date>'],
  [/\b\d\d:\d\d:\d\d\b/g, '<time>'],
  [/\b1[6-9]\d{8}\b/g, '<epoch>'],
  [/vzdumptmp\d+/g, 'vzdumptmp#'],
  [/pveupload-[0-9a-f]{32}/g, 'pveupload-#'],
  [
    /(?<=starting new backup job: vzdump ).*/g,
    (options) =>
      options
        .split(/ (?=--)/)
        .sort()
        .join(' '),
  ],
  [/\bpid[ =:]+\d+|\bPID \d+/g, 'pid #'],
  [/\bline \d+\b/g, 'line #'],
  [/creation-qemu=[\d.]+/g, 'creation-qemu=#'],
  [/pc-(i440fx|q35)-[\d.]+(?:\+pve\d+)?/g, 'pc-$1-#'],
  [/\/dev\/loop\d+/g, '/dev/loop#'],
  [/[\d.]+ ?(?:[KMGT]i?B|B|bytes)(?:\/s|ps)/g, '<rate>'],
  [/\b(?:in )?[\d.]+ ?(?:seconds?|secs?|s|ms)\b(?! timeout)/g, '<duration>'],
]
const PROGRESS = /\d(?:\.\d+)? ?%|^(?:INFO: )?(?:transferred|status|mirror-|drive-|progress)\b|^\s*$/

const typeOf = (value) => (value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value)
const isObject = (value) => typeOf(value) === 'object'
const keysOf = (...objects) => [...new Set(objects.flatMap((object) => Object.keys(object ?? {})))]
const mapValues = (object, change) =>
  Object.fromEntries(
    Object.keys(object)
      .sort()
      .map((key) => [key, change(object[key], key)]),
  )
const canonical = (value) =>
  JSON.stringify(value, (_, item) => (isObject(item) ? mapValues(item, (same) => same) : item))

function maskText(value) {
  if (typeof value !== 'string') return value
  return TEXT_MASKS.reduce((text, [pattern, replacement]) => text.replace(pattern, replacement), value)
}

const isLogLine = (line) => typeof line?.t === 'string' && 'n' in line && Object.keys(line).length === 2
const isTaskLog = (value) => Array.isArray(value) && value.length > 0 && value.every(isLogLine)

/** Masks the values that differ between runs, and drops the progress lines of task logs. */
function normalize(value, key = '') {
  if (VOLATILE_NUMBERS.has(key) && typeof value === 'number') return `<${key}>`
  if (VOLATILE_VALUES.has(key) && value !== null) return `<${key}>`
  if (typeof value === 'string') return UNORDERED_LISTS.has(key) ? value.split(',').sort().join() : maskText(value)
  if (isTaskLog(value)) return value.filter((line) => !PROGRESS.test(line.t)).map((line) => maskText(line.t))
  if (Array.isArray(value)) return value.map((item) => normalize(item))
  if (!isObject(value)) return value

  const normalized = mapValues(value, normalize)
  // A stopped guest always has an uptime of 0, so that value stays comparable.
  if ('uptime' in value && value.status !== 'stopped') normalized.uptime = '<uptime>'
  if (isTaskLog(value.data) && value.data.some((line) => PROGRESS.test(line.t))) delete normalized.total
  return normalized
}

/** Returns the union of the JSON types of the values, recursively. */
function shapeOf(values) {
  const shape = {types: [...new Set(values.map(typeOf))].sort().join('|')}
  const objects = values.filter(isObject)
  if (objects.length > 0) {
    shape.keys = {}
    for (const key of keysOf(...objects).sort()) {
      shape.keys[key] = shapeOf(objects.filter((object) => key in object).map((object) => object[key]))
    }
  }

  const items = values.filter(Array.isArray).flat()
  if (items.length > 0) shape.items = shapeOf(items)
  return shape
}

function shapeDifferences(expected, got, at = '') {
  if (expected === undefined && got === undefined) return []
  if (expected?.types !== got?.types) return [{at: at || '/', expected: expected?.types, got: got?.types}]
  return [
    ...keysOf(expected.keys, got.keys).flatMap((key) =>
      shapeDifferences(expected.keys[key], got.keys[key], `${at}/${key}`),
    ),
    ...shapeDifferences(expected.items, got.items, `${at}/*`),
  ]
}

const ID_KEYS = ['upid', 'id', 'volid', 'vmid', 'name', 'key', 'iface', 'storage', 'userid', 'subdir']
const idOf = (item) => String(ID_KEYS.map((key) => item?.[key]).find((id) => id !== undefined) ?? canonical(item))

/** Returns the items that have no equal in `others`, sorted so that related items of two lists line up. */
function unmatchedItems(items, others) {
  const remaining = others.map(canonical)
  const unmatched = []
  for (const item of items) {
    const index = remaining.indexOf(canonical(item))
    if (index === -1) unmatched.push(item)
    else remaining.splice(index, 1)
  }

  return unmatched.sort((a, b) => (idOf(a) < idOf(b) ? -1 : 1))
}

/** Compares lists as sets unless `ordered` is true, because Proxmox returns most lists in random order. */
function valueDifferences(expected, got, ordered, at = '') {
  if (canonical(expected) === canonical(got)) return []

  const compareKeys = (left, right) =>
    keysOf(left, right).flatMap((key) => valueDifferences(left[key], right[key], ordered, `${at}/${key}`))
  if (isObject(expected) && isObject(got)) return compareKeys(expected, got)
  if (!Array.isArray(expected) || !Array.isArray(got)) return [{at: at || '/', expected, got}]
  if (ordered) return compareKeys(expected, got)
  return compareKeys(unmatchedItems(expected, got), unmatchedItems(got, expected))
}

/** Deletes the values at a path, or replaces them if `replacement` is given. `*` matches any key or index. */
function prune(node, [segment, ...rest], replacement) {
  if (node === null || typeof node !== 'object') return

  const keys = segment === '*' ? Object.keys(node) : [segment].filter((key) => key in node)
  for (const key of keys) {
    if (rest.length > 0) prune(node[key], rest, replacement)
    else if (replacement !== undefined) node[key] = replacement
    else if (!Array.isArray(node)) delete node[key]
  }

  if (segment === '*' && rest.length === 0 && replacement === undefined && Array.isArray(node)) node.length = 0
}

/** Returns a copy of a response without the given JSON pointers and fields (`reason`, `type` or `text`). */
function without(response, pointers, replacement) {
  const copy = structuredClone(response)
  for (const pointer of pointers) {
    const segments = pointer
      .split('/')
      .slice(1)
      .map((segment) => segment.replaceAll('~1', '/').replaceAll('~0', '~'))
    if (pointer.startsWith('/')) prune(copy.json, segments, replacement)
    else delete copy[pointer]
  }

  return copy
}

/** The messages that a client shows to its user. */
const MESSAGES = {
  reason: ({reason}) => maskText(reason),
  '/message': ({json}) => maskText(json?.message),
  '/errors': ({json}) => (isObject(json?.errors) ? mapValues(json.errors, maskText) : json?.errors),
  '/data/exitstatus': ({json}) => (json?.data?.upid ? maskText(json.data.exitstatus) : undefined),
}
const mediaType = ({type = ''}) => type.split(';')[0].trim().toLowerCase()
const bodyKind = ({json, text}) => (json !== undefined ? 'JSON' : text ? 'text' : 'empty')

/**
 * Compares a response with the recorded response of a step.
 * @returns the highest level reached (0 to 4), and each difference as `{level, at, expected, got}`
 */
export function compare({expect, ignore = [], mask = [], ordered = false}, response) {
  const problems = []
  const add = (level, differences) => problems.push(...differences.map((difference) => ({level, ...difference})))
  let [expected, got] = [without(expect, ignore), without(response, ignore)]
  const check = (level, at, read) => {
    if (canonical(read(expected)) !== canonical(read(got))) add(level, [{at, expected: read(expected), got: read(got)}])
  }

  const bothJson = expected.json !== undefined && got.json !== undefined

  if (expected.status !== got.status) add(1, [{at: 'status', expected: expected.status, got: got.error ?? got.status}])

  for (const [at, read] of Object.entries(MESSAGES)) if (!mask.includes(at)) check(2, at, read)

  check(3, 'type', mediaType)
  check(3, 'body', bodyKind)
  if (bothJson) add(3, shapeDifferences(shapeOf([expected.json]), shapeOf([got.json])))

  check(4, 'type', ({type = ''}) => type)
  expected = without(expected, mask, '<masked>')
  got = without(got, mask, '<masked>')
  if (bothJson) add(4, valueDifferences(normalize(expected.json), normalize(got.json), ordered))
  else check(4, 'text', ({text = ''}) => maskText(text))

  return {level: Math.min(5, ...problems.map(({level}) => level)) - 1, problems}
}
