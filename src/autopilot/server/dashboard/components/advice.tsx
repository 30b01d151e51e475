import {createContext, useContext} from 'hono/jsx'
import {proseParts, type Prose} from '../../../../domain/text/advice.js'
import {commandText, type CommandLine} from '../../../../domain/text/command-line.js'
import type {SuggestedAction} from '../data/suggested-actions.js'
import {canAct} from './form.js'

/** What a page needs to show suggested commands: their context and `--file`, and the actions that they stand for. */
export const Suggestions = createContext<{
  readonly adapt?: (text: Prose) => Prose
  readonly actionFor?: (line: CommandLine) => SuggestedAction | undefined
}>({})

/** Shows text with its suggested commands. Each is the button of an action that the user may start, or can be copied. */
export function Text({isCopyOnly, text}: {readonly text: Prose; readonly isCopyOnly?: boolean}) {
  const parts = proseParts(useContext(Suggestions).adapt?.(text) ?? text)
  const Line = isCopyOnly || !canAct() ? Command : ButtonOrCommand
  return <>{parts.map((part) => (typeof part === 'string' ? part : <Line line={part} />))}</>
}

function ButtonOrCommand({line}: {readonly line: CommandLine}) {
  const action = useContext(Suggestions).actionFor?.(line)
  if (action === undefined) return <Command line={line} />
  return (
    <span class="actions suggested">
      <a class={action.isDestructive ? 'danger' : undefined} href={action.url} title={commandText(line)}>
        {action.label}
      </a>
    </span>
  )
}

/** Shows a command to copy. The style sheet labels the button, so that the label is never selected with the command. */
function Command({line}: {readonly line: CommandLine}) {
  // A terminal takes pasted control characters as keys, which can undo the quoting.
  const text = commandText(line).replaceAll(/[\p{Cc}\p{Bidi_Control}]/gu, '\uFFFD')
  return (
    <>
      <code>{text}</code>
      <button type="button" class="copy secondary" aria-label="Copy the command" />
    </>
  )
}

export function Warnings({texts}: {readonly texts: readonly Prose[]}) {
  return (
    <>
      {texts.map((text) => (
        <p>
          Warning: <Text text={text} />
        </p>
      ))}
    </>
  )
}
