/** A shell reports a program that signal N has killed with the exit code 128 + N. Programs also choose 129 and 130. */
const SIGNALS_BY_EXIT_CODE = new Map([
  [132, 'SIGILL'],
  [134, 'SIGABRT'],
  [135, 'SIGBUS'],
  [137, 'SIGKILL'],
  [139, 'SIGSEGV'],
  [141, 'SIGPIPE'],
  [143, 'SIGTERM'],
])

/** Returns the signal that a shell on Linux reports with an exit code; undefined for an ordinary exit code. */
export function signalOfExitCode(code: number | null | undefined): string | undefined {
  return SIGNALS_BY_EXIT_CODE.get(code ?? 0)
}

/** Completes a sentence about a program that a signal has ended. Do not use it for a signal that homelab has sent. */
export function killedText(signal: string): string {
  const cause = signal === 'SIGKILL' ? ', probably because it ran out of memory' : ''
  return `was killed by ${signal}${cause}`
}

/** Completes a sentence about a script that has failed, such as `failed with exit code 2`. */
export function exitText(code: number | string | undefined): string {
  const signal = signalOfExitCode(Number(code))
  return signal === undefined ? `failed with exit code ${code}` : killedText(signal)
}
