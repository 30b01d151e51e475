import {isAtLeast} from '../../../schema/release.js'
import {login, shell, untilHangup} from '../../console/login-shell.js'
import {
  joinConsole,
  openScreen,
  openTerminal,
  placeOf,
  spiceAnswer,
  type ConsoleAnswer,
} from '../../console/open-console.js'
import type {Seat} from '../../console/term-proxy.js'
import {Tty} from '../../console/tty.js'
import type {Call, Routes} from '../../kernel/call.js'
import {die} from '../../kernel/pve-error.js'

const PATH = '/nodes/{node}'
const FIRST_SIZE = {columns: 80, rows: 20}
/** How long `login` takes to start, in real time. */
const LOGIN_SECONDS = 0.2

/** Shells of a node. */
export const nodeConsoleRoutes: Routes = {
  [`POST ${PATH}/termproxy`](call) {
    return {...openShell(call, nodeFor(call))}
  },

  [`POST ${PATH}/vncshell`](call) {
    const node = nodeFor(call)
    const answer = openScreen(call, {taskType: 'vncshell', taskId: '', path: pathOf(node)})
    return {...answer, cert: call.world.certificates.get(call.node) ?? ''}
  },

  [`POST ${PATH}/spiceshell`](call) {
    const node = nodeFor(call)
    const answer = openScreen(call, {taskType: 'spiceshell', taskId: '', path: pathOf(node)})
    return spiceAnswer(call, answer, `Shell on '${node}'`)
  },

  [`GET ${PATH}/vncwebsocket`]: (call) => joinConsole(call, pathOf(placeOf(call))),
}

const pathOf = (node: string): string => `/nodes/${node}`

/** The requested node, if the caller may open a shell on it. */
function nodeFor(call: Call): string {
  if (call.tokenid !== undefined && !isAtLeast(call.world.release, '9.2')) {
    die(`value '${call.user}' does not look like a valid user name`)
  }

  const command = call.text('cmd') ?? 'login'
  if (command !== 'login' && !call.isRootPam) die('only root@pam can run this command')

  const node = placeOf(call)
  if (node !== call.node && !call.world.store.of('nodes').get(node)?.resolves) {
    die(`hostname lookup '${node}' failed - failed to get address info for: ${node}: Name or service not known`)
  }

  return node
}

/** Root is logged in at once, other users and all tokens see a login prompt. Earlier input is echoed and lost. */
function openShell(call: Call, node: string): ConsoleAnswer {
  const {world} = call
  const {repoid, version} = world.meta.version
  const machine = {hostname: node, issue: '', pveversion: `pve-manager/${version}/${repoid}`}
  return openTerminal(call, {
    taskType: 'vncshell',
    taskId: '',
    path: pathOf(node),
    privilege: 'Sys.Console',
    command: call.isRootPam ? '/bin/login -f root' : '/bin/login',
    sit(): Seat {
      const tty = new Tty(FIRST_SIZE, true)
      const place = world.node(node)
      if (!world.reaches(call.node, place)) {
        tty.write(`ssh: connect to host ${place.ip} port 22: No route to host\n`)
        return {tty, ended: Promise.resolve(), leave() {}}
      }

      const ended = world.clock.sleep(LOGIN_SECONDS, {wait: 'client', lasting: true}).then(() => {
        tty.discardInput()
        return untilHangup(call.isRootPam ? shell(tty, machine, 'root') : login(tty, machine))
      })
      return {tty, ended, leave: () => tty.hangUp()}
    },
  })
}
