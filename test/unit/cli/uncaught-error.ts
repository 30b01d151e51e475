/** A process with an uncaught error. Arguments: how the error is raised, then the command line. */

import {watchProcess} from '../../../src/cli/main.js'

const [how = '', ...argv] = process.argv.slice(2)
watchProcess(argv)
const error = new Error('the cat\nsat on the keyboard')
setTimeout(() => {
  if (how === 'exception') throw error

  void Promise.reject(error)
}, 1)
setTimeout(() => console.log('it runs on'), 30_000)
