import {guestLabel, type GuestOnNode} from '../../domain/guest.js'

/** A numbered list with one line for each stage; empty if there are none. */
export function stageLines(title: string, stages: readonly {readonly guests: readonly GuestOnNode[]}[]): string[] {
  const lines = stages.map(({guests}, index) => `  ${index + 1}. ${guests.map(guestLabel).join(', ')}`)
  return lines.length === 0 ? [] : [title, ...lines]
}
