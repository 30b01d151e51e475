/** Lets Node import the sources, with their script files: `node --import ./scripts/sources.mjs FILE`. */

import module from 'node:module'
import {register} from 'tsx/esm/api'
import {load} from './build/script-hooks.mjs'

register()

// Node 26 warns about `module.register`. Before it, `registerHooks` is missing, or breaks the hooks of tsx.
if (Number.parseInt(process.versions.node, 10) >= 26) module.registerHooks({load})
else module.register('./build/script-hooks.mjs', import.meta.url)
