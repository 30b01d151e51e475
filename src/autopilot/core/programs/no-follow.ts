import {shellScript, withoutComments} from '../../../domain/shell/script.js'
import forbidLinks from './forbid-links.sh'
import listOpenMounts from './list-open-mounts.awk'
import noFollow from './no-follow.sh'

/** Shell functions for changing files that an application can write to. Put them in front of a script. */
export const NO_FOLLOW = shellScript([noFollow])

/** The shell functions that make a private mount without links, for extraction, moves and the view alike. */
export const FORBID_LINKS = shellScript([forbidLinks], {LIST_OPEN_MOUNTS: withoutComments(listOpenMounts)})

/**
 * The command that starts a program which calls `FORBID_LINKS`. With the default propagation, the namespace would keep
 * every disk in use that the host unmounts meanwhile.
 */
export const NEW_NAMESPACE = 'unshare --mount --propagation slave'
