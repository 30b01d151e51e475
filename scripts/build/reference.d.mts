export function writeReference(
  dist: string,
  program: {commands: readonly object[]; pjson: object; topics: Readonly<Record<string, string>>},
): Promise<void>
