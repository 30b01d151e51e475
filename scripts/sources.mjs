/** Lets Node import the sources, with their script files: `node --import ./scripts/sources.mjs FILE`. */

import module from 'node:module'
import {register} from 'tsx/esm/api'
import {load} from './build/script-hooks.mjs'

register()
module.registerHooks({load})
