import {describeRealShell} from '../helpers/real-shell.js'

describeRealShell('busybox ash')
