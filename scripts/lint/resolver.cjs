/** Where a relative import of a source leads: TypeScript's `./guest.js` is the file `guest.ts`, or `guest.tsx`. For eslint-plugin-boundaries and eslint-plugin-import-x. */
const fs = require('node:fs')
const path = require('node:path')

exports.interfaceVersion = 2
exports.resolve = (name, importer) => {
  if (!name.startsWith('.')) return {found: false}

  const file = path.resolve(path.dirname(importer), name).replace(/\.js$/, '.ts')
  return {found: true, path: fs.existsSync(`${file}x`) ? `${file}x` : file}
}
