export type IniSection = ReadonlyMap<string, string>

/**
 * Parses the state and settings files of Unraid: `key="value"` lines, and sections such as `["disk1"]`. Keys before the first
 * section are in the section ''. General INI parsers would split the name of a pool at its dots. Values are made printable.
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
