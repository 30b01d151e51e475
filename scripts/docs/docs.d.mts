/** Returns the text of every generated file, by its path below docs/. Needs a current build. */
export function generatedDocs(): Promise<Record<string, string>>
export function generatedPages(): string[]
