/** Runs jq in a thread, because there is no other way to stop a program that does not end. */

import {parentPort, workerData} from 'node:worker_threads'
import {jqErrorMessage} from './jq-messages.js'
import type {JqAnswer, JqTask} from './jq.js'

const {input, isCompact, program} = workerData as JqTask

async function run(text: string): Promise<JqAnswer> {
  // This entry point contains the WebAssembly code, which the default one reads from a separate file.
  const {raw} = await import('jq-wasm/inline')
  // The leading blank keeps a program that starts with a dash from being read as an option.
  const {exitCode, stderr, stdout} = await raw(input, ` ${text}`, isCompact ? ['-r', '-c'] : ['-r'])
  return exitCode === 0 ? {output: stdout} : {message: jqErrorMessage(stderr) || `jq exited with ${exitCode}`}
}

/** The library trims the output of jq. Marks around the output preserve empty strings and trailing blanks. */
async function answer(): Promise<JqAnswer> {
  const marked = await run(`"<", (${program}\n), ">"`)
  if ('message' in marked) {
    // A syntax error should quote the user's program, without the marks.
    const plain = await run(program)
    return 'message' in plain ? plain : marked
  }

  const output = `${marked.output}\n`.slice('<\n'.length)
  // After `halt`, the last mark is missing.
  return {output: marked.output.endsWith('\n>') ? output.slice(0, -'>\n'.length) : output}
}

void answer()
  .catch((error: unknown) => ({message: error instanceof Error ? error.message : String(error)}))
  .then((message) => parentPort?.postMessage(message))
