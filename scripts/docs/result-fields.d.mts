export function generatedResultFiles(): Record<string, string>
