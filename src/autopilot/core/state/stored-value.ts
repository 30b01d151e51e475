/** The part of `AutopilotState` that holds stored values. Use it only through a `StoredValue`. */
export interface ValueStore {
  readValue(name: string, key: string): unknown
  writeValue(name: string, key: string, value: unknown): void
}

/**
 * A named, typed value in the state database, for small things that need no table. Declare it in the module that owns
 * the data. The `key` says what a value is about, such as a service. It is empty if there is only one value.
 */
export class StoredValue<T> {
  /** @param name unique among all stored values. Change it when `T` changes incompatibly. */
  constructor(private readonly name: string) {}

  /** Returns undefined if nothing is stored, or if the stored text is not JSON. */
  get(store: ValueStore, key: string): T | undefined {
    return store.readValue(this.name, key) as T | undefined
  }

  /** Stores a value as JSON. An unchanged value causes no disk write. */
  set(store: ValueStore, key: string, value: T): void {
    store.writeValue(this.name, key, value)
  }

  delete(store: ValueStore, key: string): void {
    store.writeValue(this.name, key, undefined)
  }
}
