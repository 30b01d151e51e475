import fs from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import {err, ResultAsync, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {splitCommand} from '../../domain/text/split-command.js'
import {readTextFile} from './read-file.js'
import type {Runtime} from './runtime.js'
import {shellCommand, type ShellCommand} from './shell.js'

/** Result of an editor. The file exists until `discard` is called, so that the user's text is not lost if the next step fails. */
export interface EditedText {
  readonly text: string
  readonly file: string
  discard(): Promise<void>
}

/**
 * Opens a text in `$VISUAL`, `$EDITOR` or vi (Notepad on Windows), in a private file. Fails with `refused` if the
 * editor exits with an error, and with `usage` if it cannot be started.
 * @param fileName its extension sets the file type
 */
export function editText(text: string, fileName: string, runtime: Runtime): ResultAsync<EditedText, Failure> {
  return new ResultAsync(edit(text, fileName, runtime))
}

async function edit(text: string, fileName: string, runtime: Runtime): Promise<Result<EditedText, Failure>> {
  const {VISUAL, EDITOR} = runtime.env
  const command = VISUAL?.trim() || EDITOR?.trim()
  if (!command && !(runtime.stdin.isTTY && runtime.stderr.isTTY)) {
    return fail('usage', 'cannot open an editor: not a terminal', {
      hint: 'Run the command in a terminal, or set EDITOR to a non-interactive program',
    })
  }

  const line = command || (runtime.platform === 'win32' ? 'notepad' : 'vi')
  const [program, ...args] = splitCommand(line) ?? []
  if (program === undefined) return fail('usage', `unclosed quote in editor command "${command}"`)

  const folder = await fs.mkdtemp(path.join(os.tmpdir(), 'homelab-'))
  const file = path.join(folder, fileName)
  const discard = () => fs.rm(folder, {recursive: true, force: true})
  await fs.writeFile(file, text, {mode: 0o600})
  // On Windows, many editors are batch files, such as code.cmd, which only the shell can start.
  const editor =
    runtime.platform === 'win32' ? shellCommand(`${line} "${file}"`, runtime) : {program, args: [...args, file]}
  const ended = await run(editor, runtime)
  const edited = await readTextFile(file)
  if (ended === 0) return edited.map((content) => ({text: content, file, discard}))

  const failed =
    typeof ended === 'number'
      ? failure('refused', `editor ${program} exited with code ${ended}; nothing was changed`)
      : failure('usage', `editor ${program} ${ended}`, {hint: 'Set EDITOR to an installed editor'})
  // The user may have saved before the editor failed.
  if (edited.unwrapOr(text) !== text) {
    return err({...failed, hint: `Your text is in ${file}`, details: {editedFile: file}})
  }

  await discard()
  return err(failed)
}

/** Runs the editor. Returns its exit code, or why it could not be started. If stdout is redirected, the editor uses stderr as its screen. */
async function run(
  {args, program, windowsVerbatimArguments}: ShellCommand,
  runtime: Runtime,
): Promise<number | string> {
  const {spawn} = await import('node:child_process')
  return new Promise((resolve) => {
    spawn(program, args, {
      env: {...runtime.env},
      windowsVerbatimArguments,
      stdio: ['inherit', runtime.stdout.isTTY ? 'inherit' : 2, 'inherit'],
    })
      .on('error', (error: NodeJS.ErrnoException) =>
        resolve(error.code === 'ENOENT' ? 'not found' : `cannot be started (${error.code ?? error.name})`),
      )
      .on('close', (code, signal) => resolve(code ?? `was killed by ${signal ?? 'a signal'}`))
  })
}
