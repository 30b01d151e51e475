import type {Advice} from '../../domain/text/advice.js'

/** Converts between a type in memory and the form in which a destination stores it. */
export interface StoredMapping<Memory, Stored> {
  toStored(this: void, value: Memory): Stored
  fromStored(this: void, value: Stored): Memory
}

/** A value without field names of its own. */
type Plain = boolean | number | string | readonly string[] | Readonly<Record<string, string>>

type ItemOf<Value> = Value extends readonly (infer Item)[] ? Item : Value

/** A plain value needs only its stored name. An object, or a list of objects, also needs its own mapping. */
type Rule<Name, Value, StoredValue> = [Value] extends [Plain]
  ? [Value] extends [Readonly<StoredValue>]
    ? Name
    : never
  : readonly [Name, StoredMapping<ItemOf<Value>, ItemOf<StoredValue>>]

/** The rules that could store a value, one for each stored field of a fitting type. `Advice` is stored as text. */
type RuleFor<Value, Stored> = {
  [Name in keyof Stored]-?: Rule<Name, Exclude<Value, Advice | undefined>, NonNullable<Stored[Name]>>
}[keyof Stored]

/** The new name of a field, and how to convert its value or each of its items. */
interface Conversion {
  readonly name: string
  readonly convert: ((item: unknown) => unknown) | undefined
}

/**
 * Creates a mapping from the stored name of each field. Every field needs one, so a field that is renamed or added in
 * memory is a compile error here, and not a new format. To fix that error, change only the left side.
 *
 * Both directions keep the order of the fields, because signatures and checksums cover it.
 */
export function storedMapping<Memory extends object, Stored extends object>(rules: {
  readonly [Field in keyof Required<Memory>]: RuleFor<Memory[Field], Stored>
}): StoredMapping<Memory, Stored> {
  const writing = new Map<string, Conversion>()
  const reading = new Map<string, Conversion>()
  for (const [field, rule] of Object.entries<unknown>(rules)) {
    const [name, inner] = [rule].flat() as [string, StoredMapping<unknown, unknown>?]
    writing.set(field, {name, convert: inner?.toStored})
    reading.set(name, {name: field, convert: inner?.fromStored})
  }

  return {
    toStored: (value) => convertFields(value, writing) as Stored,
    fromStored: (value) => convertFields(value, reading) as Memory,
  }
}

/** Fields without a conversion stay as they are. */
function convertFields(object: object, conversions: ReadonlyMap<string, Conversion>): object {
  const entries = Object.entries(object).map(([field, value]) => {
    const {name = field, convert} = conversions.get(field) ?? {}
    if (convert === undefined || value === undefined) return [name, value]
    return [name, Array.isArray(value) ? value.map((item) => convert(item)) : convert(value)]
  })
  return Object.fromEntries(entries)
}
