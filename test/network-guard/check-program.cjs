/** Usage: `node check-program.cjs NAME REAL_PATH ARGUMENT…`. Exits with 1 if the program would leave loopback. */
const {spawnSync} = require('node:child_process')
const {isAllowed, refuse} = require('./policy.cjs')

const [name, program, ...args] = process.argv.slice(2)

/** The hosts that each program would contact. */
const HOSTS = {
  ping: () => args.slice(-1),
  ssh() {
    // -G applies the SSH configuration and prints the result instead of connecting.
    if (args.includes('-G')) return []

    const {stdout} = spawnSync(program, ['-G', ...args], {encoding: 'utf8'})
    return [...stdout.matchAll(/^(?:hostname|proxyjump) (.+)$/gm)].map(([, host]) => host)
  },
}

const commandLine = [name, ...args].join(' ').replaceAll('\n', ' ').slice(0, 300)
if (program === '' || !HOSTS[name]().every(isAllowed)) {
  process.stderr.write(`${refuse(`run ${commandLine}`).message}\n`)
  process.exitCode = 1
}
