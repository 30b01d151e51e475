import {shellScript, withoutComments} from '../../../domain/shell/script.js'
import forbidLinks from './forbid-links.sh'
import listOpenMounts from './list-open-mounts.awk'
import noFollow from './no-follow.sh'

/** Shell functions for changing files that an application can write to. Put them in front of a script. */
export const NO_FOLLOW = shellScript([noFollow])

/** The shell function that makes a private mount refuse links, for extraction, moves and reading alike. */
export const FORBID_LINKS = shellScript([forbidLinks], {LIST_OPEN_MOUNTS: withoutComments(listOpenMounts)})
