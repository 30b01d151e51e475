import type {ZodMiniType} from 'zod/mini'

interface SchemaDefinition {
  readonly shape?: Readonly<Record<string, ZodMiniType>>
  readonly innerType?: ZodMiniType
  readonly options?: readonly ZodMiniType[]
  readonly element?: ZodMiniType
  readonly valueType?: ZodMiniType
}

/** The keys that a schema allows at a path, for "did you mean". Names that the user chooses are not included. */
export function keysAt(schema: ZodMiniType | undefined, path: readonly PropertyKey[]): string[] {
  const {element, innerType, options, shape, valueType} = (schema?._zod.def ?? {}) as SchemaDefinition
  const alternatives = innerType === undefined ? options : [innerType]
  if (alternatives !== undefined) return alternatives.flatMap((alternative) => keysAt(alternative, path))

  const [first, ...rest] = path
  if (first === undefined || schema === undefined) return Object.keys(shape ?? {})
  return keysAt(element ?? valueType ?? shape?.[String(first)], rest)
}
