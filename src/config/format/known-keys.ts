import type {ZodMiniType} from 'zod/mini'

interface SchemaDefinition {
  readonly shape?: Readonly<Record<string, ZodMiniType>>
  readonly innerType?: ZodMiniType
  readonly options?: readonly ZodMiniType[]
  readonly element?: ZodMiniType
  readonly valueType?: ZodMiniType
}

const definitionOf = (schema: ZodMiniType) => schema._zod.def as SchemaDefinition

/** The schemas that can apply to the value at a path: each optional value and union, followed by its alternatives. */
export function schemasAt(schema: ZodMiniType | undefined, path: readonly PropertyKey[]): ZodMiniType[] {
  if (schema === undefined) return []

  const {element, innerType, options = [], shape, valueType} = definitionOf(schema)
  const alternatives = innerType === undefined ? options : [innerType]
  const ofAlternatives = alternatives.flatMap((alternative) => schemasAt(alternative, path))
  const [first, ...rest] = path
  if (first === undefined) return [schema, ...ofAlternatives]

  const ofKey = shape !== undefined && Object.hasOwn(shape, first) ? shape[String(first)] : undefined
  return [...ofAlternatives, ...schemasAt(element ?? valueType ?? ofKey, rest)]
}

/** The keys that a schema allows at a path, for "did you mean". Names that the user chooses are not included. */
export function keysAt(schema: ZodMiniType | undefined, path: readonly PropertyKey[]): string[] {
  const keys = schemasAt(schema, path).flatMap((map) => Object.keys(definitionOf(map).shape ?? {}))
  return [...new Set(keys)]
}
