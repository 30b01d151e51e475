/**
 * Variables for every command in a container, as `NAME=VALUE` words that need no quoting. `pct exec` leaves /usr/local
 * out of PATH, and passes on the terminal type and locale of the SSH client, which the container may not have.
 */
export const CONTAINER_ENVIRONMENT = [
  'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  'TERM=xterm-256color',
  'LANG=C.UTF-8',
  'LC_ALL=C.UTF-8',
]

/** For a container with a PATH of its own, which `pct exec` passes on. */
export const ENVIRONMENT_WITHOUT_PATH = CONTAINER_ENVIRONMENT.filter((variable) => !variable.startsWith('PATH='))

/** Variables for a script in a container, where nobody can answer the questions of a package. */
export const SCRIPT_ENVIRONMENT = [...CONTAINER_ENVIRONMENT, 'DEBIAN_FRONTEND=noninteractive']
