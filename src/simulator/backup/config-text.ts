import {parsePropertyString} from '../../domain/text/property-string.js'
import {rawLxcLines, type BackupContents} from '../guest/backup-contents.js'

/** The configuration file in a backup: description, options by name, then the original volume of each disk. */
export function configText({type, config, disks}: BackupContents): string {
  const {description, env, lxc: _lxc, ...options} = config
  const variables = env === undefined ? [] : String(env).split('\0')
  const lines = [
    ...(description === undefined
      ? []
      : String(description)
          .replace(/\n$/, '')
          .split('\n')
          .map(
            (line) =>
              `#${encodeURIComponent(line)
                .replaceAll('%20', ' ')
                .replaceAll(/%2[CF]|%3[AB]|%40/g, (code) => decodeURIComponent(code))}`,
          )),
    ...Object.keys(options)
      .sort()
      .map((key) => `${key}: ${options[key]}`),
    ...variables.map((variable) => `lxc.environment.runtime: ${variable}`),
    ...rawLxcLines(config),
  ]
  if (type === 'qemu') {
    for (const key of Object.keys(disks)) {
      const file = parsePropertyString(String(config[key] ?? ''), {defaultKey: 'file'}).get('file') ?? ''
      const format = /\.(qcow2|vmdk)$/.exec(file)?.[1] ?? 'raw'
      lines.push(`#qmdump#map:${key}:drive-${key}:${file.startsWith('/') ? '' : file.split(':', 1)[0]}:${format}:`)
    }
  }

  return lines.map((line) => `${line}\n`).join('')
}
