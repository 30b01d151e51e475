import * as z from 'zod/mini'

/**
 * Documents a key of a config file for editors (JSON Schema) and for `docs/reference`.
 * @param description full sentences. If the default is not a fixed value, end with a sentence such as `Default: the name of the service.`
 * @param defaultValue the value that applies when the key is omitted. It only documents: parsing does not fill it in.
 */
export function described<T extends z.ZodMiniType>(schema: T, description: string, defaultValue?: z.input<T>): T {
  // zod stores metadata per schema object, and several keys share this one.
  const copy = z.clone(schema)
  z.globalRegistry.add(copy, {description, ...(defaultValue !== undefined && {default: defaultValue})})
  return copy
}

/** Like `described`, for a key that may be omitted. */
export function optional<T extends z.ZodMiniType>(schema: T, description: string, defaultValue?: z.input<T>) {
  return z.optional(described(schema, description, defaultValue))
}

/** Names a value format, such as `duration`. The reference shows the name instead of `string`. */
export function titled<T extends z.ZodMiniType>(title: string, schema: T): T {
  z.globalRegistry.add(schema, {title})
  return schema
}
