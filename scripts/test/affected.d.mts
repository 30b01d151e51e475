export function affectedBy(changed: readonly string[]): {dependents: string[]; tests: string[]}
export function affectedTranscripts(changed: readonly string[]): string[]
