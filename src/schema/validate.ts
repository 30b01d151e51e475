import {CompiledProperties} from './compiled-properties.js'
import type {FormatContext} from './format-check.js'
import {hasErrors, newErrors, type ParameterErrors} from './parameter-errors.js'
import {checkObject, type ParameterValue} from './property-check.js'
import type {MethodSchema, PropertySchema} from './schema.js'

/** Unchecked request parameters: strings, arrays for repeated keys, or any JSON value. */
export type RawParams = Readonly<Record<string, unknown>>

/** Checked parameters: integers, numbers and booleans (1 or 0) as numbers, `array` parameters as arrays, the rest as text. */
type Params = Readonly<Record<string, ParameterValue>>

type ValidationOptions = Omit<FormatContext, 'version'>

type ValidationResult =
  | {readonly ok: true; readonly params: Params}
  | {readonly ok: false; readonly errors: ParameterErrors}

/** The parameters of a method, prepared. Some methods of 9.2 take other parameters depending on the value of one (`type`). */
type CompiledParameters =
  | {readonly kind: 'anything'}
  | {readonly kind: 'properties'; readonly properties: CompiledProperties; readonly allowsUnknown: boolean}
  | {
      readonly kind: 'by-type'
      readonly typeProperty: string
      /** The properties that every type has, including the type itself. */
      readonly common: CompiledProperties
      readonly byType: ReadonlyMap<string, CompiledProperties>
    }

type Properties = Readonly<Record<string, PropertySchema>>

function compileParameters({parameters, formats}: MethodSchema): CompiledParameters {
  if (parameters.allOf !== undefined) {
    const common: Properties = Object.assign(
      {},
      ...parameters.allOf.map((member) => member.properties ?? {}),
    ) as Properties
    const choice = parameters.allOf.find((member) => member.oneOf !== undefined)
    const typeProperty = choice?.['type-property']
    if (choice?.oneOf === undefined || typeProperty === undefined) {
      return {kind: 'properties', properties: new CompiledProperties(common, formats), allowsUnknown: false}
    }

    const type = choice['type-property-schema'] ?? {type: 'string'}
    return {
      kind: 'by-type',
      typeProperty,
      common: new CompiledProperties({...common, [typeProperty]: type}, formats),
      byType: new Map(
        choice.oneOf.map((variant) => [
          variant['instance-type'] ?? '',
          new CompiledProperties(variant.properties ?? {}, formats),
        ]),
      ),
    }
  }

  // If a method declares no properties, Proxmox checks nothing, not even for unknown names.
  if (parameters.properties === undefined) return {kind: 'anything'}
  return {
    kind: 'properties',
    properties: new CompiledProperties(parameters.properties, formats),
    allowsUnknown: parameters.additionalProperties !== 0,
  }
}

/**
 * Normalizes list parameters as Proxmox VE does since 8.0: a repeated key is joined for a text list
 * (`delete=a&delete=b` is `delete=a,b`), and a single value becomes a one-element array.
 */
function withLists(properties: CompiledProperties, raw: RawParams): RawParams {
  let changed: Record<string, unknown> | undefined
  for (const name of Object.keys(raw)) {
    const value = raw[name]
    const schema = properties.get(name)?.schema
    if (schema === undefined || value === undefined || value === null) continue
    if (schema.type === 'array') {
      if (!Array.isArray(value)) (changed ??= {...raw})[name] = [value]
    } else if (
      Array.isArray(value) &&
      schema.type === 'string' &&
      typeof schema.format === 'string' &&
      schema.format.endsWith('-list')
    ) {
      ;(changed ??= {...raw})[name] = value.join(',')
    }
  }

  return changed ?? raw
}

/**
 * Checks the parameters of a request, path parameters included, as Proxmox VE of the method's version does: the same errors under the same names.
 * Permissions come before this (`evaluatePermission`).
 */
export function validateParameters(
  method: MethodSchema,
  raw: RawParams,
  options: ValidationOptions = {},
): ValidationResult {
  const compiled = method.derived(compileParameters)
  if (compiled.kind === 'anything') return {ok: true, params: raw as Params}

  const context = {version: method.version, ...options}
  const errors = newErrors()
  const check = (properties: CompiledProperties, given: RawParams, path = '', allowsUnknown = false) =>
    checkObject(
      properties,
      method.version === '7.4' ? given : withLists(properties, given),
      path,
      allowsUnknown,
      errors,
      context,
    )
  if (compiled.kind === 'properties') {
    const params = check(compiled.properties, raw, '', compiled.allowsUnknown)
    return hasErrors(errors) ? {ok: false, errors} : {ok: true, params}
  }

  // While the type is missing or wrong, all but the common parameters are unknown.
  const type = String(raw[compiled.typeProperty])
  const own = compiled.byType.get(type)
  const isOwn = ([name]: [string, unknown]): boolean =>
    own?.get(name) !== undefined && compiled.common.get(name) === undefined
  const given = Object.entries(raw)
  const params = check(compiled.common, Object.fromEntries(given.filter((entry) => !isOwn(entry))))
  if (own) Object.assign(params, check(own, Object.fromEntries(given.filter(isOwn)), `oneOf[${type}]`))
  return hasErrors(errors) ? {ok: false, errors} : {ok: true, params}
}
