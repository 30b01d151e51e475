import {ok} from 'neverthrow'
import {existingText, findAutopilotFile} from '../../config/load.js'
import {saveConfig} from '../../config/save.js'
import {usesSimulator} from './cluster.js'
import type {InitContext} from './context.js'

/** Writes a new config file, and keeps a copy of the one that it replaces. */
export async function createFile(init: InitContext, text: string): Promise<void> {
  const {command, file} = init
  const previous = defaultFile(init)
  await saveFile(init, existingText(file), text)
  if (previous !== undefined && previous !== defaultFile(init)) {
    await command.warning(`commands now use ${file} instead of ${previous}`)
  }

  await usesSimulator(init, file)
}

/** Writes the config file. Ends the command if the new text is invalid, or if the file no longer has the text `before`. */
export async function saveFile({command, file}: InitContext, before: string | undefined, after: string): Promise<void> {
  const {environment, runtime, signal} = command
  const saved = saveConfig({environment, file, signal}, () => ok([{file, before, after}]), runtime.now())
  const backup = await command.unwrap(saved)
  if (backup !== undefined) command.note(`the previous version is in ${backup}`)
}

/** Returns the config file that commands use without `--file`. */
export function defaultFile({command}: InitContext): string | undefined {
  return findAutopilotFile(command.environment, {file: undefined, onUnapproved() {}}).unwrapOr(undefined)
}
