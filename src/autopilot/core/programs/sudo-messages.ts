/** The refusals of sudo and sudo-rs. */
const REFUSAL =
  /^sudo(?:-rs)?: (?:a password is required|interactive authentication is required|I'm sorry)|is not in the sudoers file|^Sorry, user \S+ (?:is not allowed|may not)/m

/** Returns the line in which sudo refuses to run a program, if there is one. */
export function sudoRefusal(stderr: string): string | undefined {
  return stderr.split('\n').find((line) => REFUSAL.test(line))
}

/** True if the login shell has not found sudo. */
export function isSudoMissing(stderr: string): boolean {
  return /\bsudo: (?:command )?not found|(?:command not found|Unknown command): sudo/.test(stderr)
}

/** Removes what sudo prints before every command if the host's name is missing from /etc/hosts, as on many cloud images. */
export function withoutSudoNoise(stderr: string): string {
  return stderr.replace(/^sudo: unable to resolve host .*\n/m, '')
}
