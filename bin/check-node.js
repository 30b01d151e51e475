// npm only warns about `engines`, and an older Node.js would fail later, in the middle of a command.
const needed = Number.parseInt(require('../package.json').engines.node.slice('>='.length), 10)
const found = process.versions.node
if (Number.parseInt(found, 10) < needed) {
  console.error(`error: homelab needs Node.js ${needed} or later, but ${process.execPath} is version ${found}`)
  console.error('hint: install a current version from https://nodejs.org, or use the standalone binary')
  process.exit(1)
}
