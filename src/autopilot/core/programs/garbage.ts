/**
 * Frees unused memory now, in the standalone binary. Its runtime otherwise waits until the heap has doubled, so the file
 * list of a finished step would stay in memory beside that of the next step. Does nothing under Node.js.
 */
export function collectGarbage(): void {
  const {Bun: runtime} = globalThis as {Bun?: {gc(isSynchronous: boolean): void}}
  runtime?.gc(true)
}
