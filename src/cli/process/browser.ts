import {splitCommand} from '../../domain/text/split-command.js'
import type {Runtime} from './runtime.js'

/** A launcher exits at once. A program that still runs after this time is the browser itself. */
const LAUNCH_MS = 1000

type Desktop = Pick<Runtime, 'env' | 'platform'>

/** Returns the program and arguments that open a URL: `$BROWSER`, or the desktop's launcher. Empty without either. */
export function browserCommand({env, platform}: Desktop): readonly string[] {
  if (env['BROWSER']) return splitCommand(env['BROWSER']) ?? []
  // Without a display, xdg-open would start a text browser, which cannot show the web UI.
  if (platform !== 'darwin' && platform !== 'win32') return env['DISPLAY'] || env['WAYLAND_DISPLAY'] ? ['xdg-open'] : []
  if (env['SSH_CONNECTION']) return []
  // `start` needs cmd.exe, which would interpret the `&` and `%` in a URL.
  return platform === 'win32' ? ['rundll32', 'url.dll,FileProtocolHandler'] : ['open']
}

/** Opens a URL in a browser that outlives this process. Returns false if there is no browser, or if it fails to start. */
export async function openBrowser(url: string, desktop: Desktop): Promise<boolean> {
  const [program, ...args] = browserCommand(desktop)
  if (!program) return false

  const {spawn} = await import('node:child_process')
  // These variables can hold credentials.
  const env = Object.fromEntries(Object.entries(desktop.env).filter(([name]) => !name.startsWith('HOMELAB_')))
  let timer: NodeJS.Timeout | undefined
  const isOpen = await new Promise<boolean>((resolve, reject) => {
    timer = setTimeout(() => resolve(true), LAUNCH_MS)
    spawn(program, [...args, url], {detached: true, env, stdio: 'ignore'})
      .on('error', reject)
      .on('exit', (code) => resolve(code === 0))
      .unref()
  }).catch(() => false)
  clearTimeout(timer)
  return isOpen
}
