/**
 * A lazy list that stores only row numbers and creates its items on demand, so that it can hold every file of a backup.
 */
export class RowSelection<T> implements Iterable<T> {
  constructor(
    private readonly rows: Int32Array,
    private readonly itemAt: (row: number) => T,
  ) {}

  get length(): number {
    return this.rows.length
  }

  *[Symbol.iterator](): Generator<T> {
    for (const row of this.rows) yield this.itemAt(row)
  }

  filter(matches: (item: T, row: number) => boolean): RowSelection<T> {
    const {rows} = this
    const isKept = new Uint8Array(rows.length)
    let count = 0
    for (let index = 0; index < rows.length; index++) {
      if (!matches(this.itemAt(rows[index]!), rows[index]!)) continue

      isKept[index] = 1
      count++
    }

    if (count === rows.length) return this

    const kept = new Int32Array(count)
    for (let index = 0, filled = 0; filled < count; index++) if (isKept[index] === 1) kept[filled++] = rows[index]!
    return new RowSelection(kept, this.itemAt)
  }

  /** Maps the list lazily: `convert` runs each time an item is read. */
  map<U>(convert: (item: T, row: number) => U): RowSelection<U> {
    return new RowSelection(this.rows, (row) => convert(this.itemAt(row), row))
  }

  find(matches: (item: T) => boolean): T | undefined {
    const found = this.rows.find((row) => matches(this.itemAt(row)))
    return found === undefined ? undefined : this.itemAt(found)
  }

  some(matches: (item: T) => boolean): boolean {
    return this.rows.some((row) => matches(this.itemAt(row)))
  }

  every(matches: (item: T) => boolean): boolean {
    return this.rows.every((row) => matches(this.itemAt(row)))
  }

  take(count: number): T[] {
    return Array.from(this.rows.subarray(0, count), (row) => this.itemAt(row))
  }
}
