export function generatedResultFields(): string
