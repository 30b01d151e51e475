export function affectedBy(changed: readonly string[]): {dependents: string[]; tests: string[]}
