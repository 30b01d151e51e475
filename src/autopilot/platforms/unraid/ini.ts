export type IniSection = ReadonlyMap<string, string>

/**
 * Parses the state and settings files of Unraid: `key="value"` lines, and sections such as `["disk1"]`. Keys before the
 * first section are in the section ''. Values are made printable. An INI library is not used, because it would treat
 * dots in a pool's name as nested sections.
 */
export function parseIni(text: string): ReadonlyMap<string, IniSection> {
  let section = new Map<string, string>()
  const sections = new Map([['', section]])
  for (const line of text.split(/\r?\n/)) {
    const [, name] = /^\["?([\w.~-]+)"?\]$/.exec(line) ?? []
    const [, key, value = ''] = /^(\w+)="?(.*?)"?$/.exec(line) ?? []
    if (key !== undefined) section.set(key, value.replaceAll(/\p{C}/gu, '?'))
    if (!line.startsWith('[')) continue

    section = new Map()
    if (name !== undefined) sections.set(name, section)
  }

  return sections
}
