/** Updates the list of unsimulated API methods in docs/reference/simulator.md: node --import ./scripts/sources.mjs scripts/docs/simulator-gaps.mjs */

import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {refuseEmptySections} from './empty-sections.ts'

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../..')
const {isAtLeast, PVE_VERSIONS} = await import('../../src/schema/release.ts')
const {loadSchema} = await import('../../src/schema/schema.ts')
const {routes} = await import('../../src/simulator/api/routes.ts')
const {methodGaps} = await import('../../src/simulator/kernel/method-gaps.ts')

const file = path.join(root, 'docs/reference/simulator.md')
const table = methodGaps(routes, PVE_VERSIONS.filter((version) => isAtLeast(version, '8.4')).map(loadSchema))
refuseEmptySections(file, ['## Unsimulated methods', table])
const text = fs.readFileSync(file, 'utf8')
fs.writeFileSync(file, text.replace(/(<!-- gaps -->\n)[\s\S]*?(<!-- \/gaps -->)/, `$1\n${table}\n$2`))
