/** Error messages by parameter, as in a 400 response. */
export type ParameterErrors = Record<string, string>

export const MISSING = 'property is missing and it is not optional'
export const UNKNOWN_PARAMETER = 'property is not defined in schema and the schema does not allow additional properties'

/** Returns an empty error map. It has no prototype, so that a parameter may have any name. */
export function newErrors(): ParameterErrors {
  return Object.create(null) as ParameterErrors
}

/**
 * Adds an error for a parameter. Like Proxmox, it joins two errors with a backslash and an `n`, not a line feed.
 */
export function addError(errors: ParameterErrors, path: string, text: string): void {
  const known = errors[path]
  errors[path] = known === undefined ? text : `${known}\\n${text}`
}

export function hasErrors(errors: ParameterErrors): boolean {
  for (const _ in errors) return true
  return false
}
