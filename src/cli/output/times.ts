const TIME = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.\d+)?Z$/

/** Fields with text from users or guests, which must stay unchanged even if it looks like a time. */
const VERBATIM_FIELD =
  /^(?:std(?:out|err)|(?:out|err)-data|content|config|spec|description|notes|comment|message|text|name|path|value|before|after)$/

/** Fields that identify a backup, a copy or a rollback point. Measurements and clocks have none of them. */
const BACKUP_FIELDS = ['volume', 'id', 'backup', 'service', 'place', 'destination']

/**
 * Returns a result as commands print it: times have whole seconds, which jq's `fromdate` requires, and the `time` of
 * a backup is named `createdAt`. This happens only here, because results are also stored, and read by later versions.
 * Parts that need no change are not copied.
 */
export function withOutputTimes(value: unknown): unknown {
  if (typeof value === 'string') return value.replace(TIME, '$1Z')
  if (typeof value !== 'object' || value === null) return value
  const entries = Object.entries(value)
  const converted = entries.map(([key, field]) => convertedField(value, key, field))
  if (converted.every(([key, field], index) => key === entries[index]?.[0] && field === entries[index][1])) return value
  return Array.isArray(value) ? converted.map(([, item]) => item) : Object.fromEntries(converted)
}

function convertedField(parent: object, key: string, value: unknown): [string, unknown] {
  if (VERBATIM_FIELD.test(key)) return [key, value]
  const isBackupTime = key === 'time' && typeof value === 'string' && isAboutBackup(parent)
  return [isBackupTime ? 'createdAt' : key, withOutputTimes(value)]
}

function isAboutBackup(record: object): boolean {
  const isLogEntry = 'message' in record
  return !isLogEntry && BACKUP_FIELDS.some((field) => field in record)
}
