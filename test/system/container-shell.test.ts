import {describeRealShell} from '../helpers/terminal/real-shell.js'

describeRealShell('busybox ash')
