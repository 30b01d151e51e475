import {shellScript} from '../../../domain/shell/script.js'
import noFollow from './no-follow.sh'

/** Shell functions for changing files that an application can write to. Put them in front of a script. */
export const NO_FOLLOW = shellScript([noFollow])
