/** Replaces secrets in a guest's configuration, as in Proxmox VE's own output. */
export const MASK = '**********'

/**
 * A mask must not hide a dangerous setting in a planted backup. So it never starts inside another option, and it ends
 * at a carriage return, after which LXC reads the next option.
 */
const VARIABLE_LINE = /(?<=^|\n)([# \t]*lxc\.environment(?:\.\w+)?[ \t]*(?::|=|%3A)[^=\r\n]*=)[^\r\n]*/g

/** Masks the values of the `lxc.environment*` lines in a container's configuration or a task log. */
export function maskVariableLines(text: string): string {
  return text.replaceAll(VARIABLE_LINE, `$1${MASK}`)
}

/**
 * Masks the values of a container's variables in one option, and returns other options unchanged.
 * @param key `env`, `lxc` for all raw lines, or the key of one raw line
 */
export function maskOption(key: string, value: string): string {
  if (key === 'lxc') return maskVariableLines(value)
  if (key !== 'env' && !key.startsWith('lxc.environment')) return value
  return value.replaceAll(/=[^\0\r\n]*/g, `=${MASK}`)
}
