import {ruleText, type Row} from './items.js'

/** One request on a rule list. */
export interface RuleEdit {
  /** True if the edit takes a rule out of effect. These edits come after all others. */
  readonly isRemoval: boolean
  readonly method: 'delete' | 'post' | 'put'
  readonly position: number
  readonly parameters: Row
  /** The rule that takes effect, or that stops having an effect. */
  readonly effect?: Row
  /** Position of the rule in the desired list, starting at 1. Absent for removals. */
  readonly ruleNumber?: number
  /** The list just before the edit. */
  readonly expected: readonly Row[]
}

/** Keys that can change in place, because they do not decide which packets a rule matches or what happens to them. */
const IN_PLACE = ['comment', 'enable', 'log']

const isEnabled = (rule: Row): boolean => rule['enable'] !== '0'

/**
 * Returns the requests that turn one rule list into another. New rules are enabled from the top down, then old rules
 * are removed from the bottom up. The first matching rule wins, so at every moment a packet is handled as in either the
 * old or the new list.
 */
export function ruleEdits(present: readonly Row[], wanted: readonly Row[]): RuleEdit[] {
  const kept = keptRules(present, wanted)
  const list: {rule: Row; goal?: Row}[] = present.map((rule) => ({rule}))
  const original = [...list]
  const edits: RuleEdit[] = []
  const add = (edit: Omit<RuleEdit, 'expected'>) => edits.push({...edit, expected: list.map(({rule}) => rule)})

  let position = -1
  for (const [index, goal] of wanted.entries()) {
    const ruleNumber = index + 1
    const place = (edit: Pick<RuleEdit, 'effect' | 'method' | 'parameters' | 'position'>) =>
      add({...edit, isRemoval: false, ruleNumber})
    const slot = original[kept.get(index) ?? -1]
    position = slot === undefined ? position + 1 : list.indexOf(slot)
    if (slot !== undefined) {
      slot.goal = goal
      if (ruleText(slot.rule) === ruleText(goal) || !isEnabled(goal)) continue

      const effect = !isEnabled(slot.rule) && {effect: goal}
      place({method: 'put', position, parameters: changesOf(slot.rule, goal), ...effect})
      slot.rule = goal
    } else if (position === 0) {
      place({method: 'post', position, parameters: goal, effect: goal})
      list.unshift({rule: goal, goal})
    } else {
      // Proxmox VE inserts every rule at the top of the list, where the rule must not take effect yet.
      const added = {rule: {...goal, enable: '0'} as Row, goal}
      place({method: 'post', position: 0, parameters: added.rule})
      list.unshift(added)
      // `moveto` counts the moved rule itself.
      place({method: 'put', position: 0, parameters: {moveto: String(position + 1)}})
      list.shift()
      list.splice(position, 0, added)
      if (isEnabled(goal)) place({method: 'put', position, parameters: {enable: '1'}, effect: goal})

      added.rule = goal
    }
  }

  for (const [index, slot] of [...list.entries()].reverse()) {
    const {goal, rule} = slot
    if (goal === undefined) {
      add({isRemoval: true, method: 'delete', position: index, parameters: {}, effect: rule})
      list.splice(index, 1)
    } else if (ruleText(rule) !== ruleText(goal)) {
      add({isRemoval: true, method: 'put', position: index, parameters: changesOf(rule, goal), effect: rule})
      slot.rule = goal
    }
  }

  return edits
}

function changesOf(rule: Row, goal: Row): Row {
  const changed = Object.entries(goal).filter(([key, value]) => IN_PLACE.includes(key) && rule[key] !== value)
  const removed = IN_PLACE.filter((key) => rule[key] !== undefined && goal[key] === undefined)
  return {...Object.fromEntries(changed), ...(removed.length > 0 && {delete: removed.join(',')})}
}

/**
 * The longest common subsequence of two lists. Rules that are entirely equal are preferred.
 * @returns the positions in `present`, by the positions in `wanted`
 */
function keptRules(present: readonly Row[], wanted: readonly Row[]): Map<number, number> {
  const textsOf = (rule: Row) => ({match: ruleText(rule, IN_PLACE), all: ruleText(rule)})
  const [before, after] = [present.map(textsOf), wanted.map(textsOf)]
  const weight = (from: number, to: number): number => {
    if (before[from]?.match !== after[to]?.match) return Number.NEGATIVE_INFINITY
    return before[from]?.all === after[to]?.all ? 3 : 2
  }

  const scores = present.map(() => wanted.map(() => 0))
  const score = (from: number, to: number): number => scores[from]?.[to] ?? 0
  for (const [from, row] of [...scores.entries()].reverse()) {
    for (let to = wanted.length - 1; to >= 0; to--) {
      row[to] = Math.max(weight(from, to) + score(from + 1, to + 1), score(from + 1, to), score(from, to + 1))
    }
  }

  const kept = new Map<number, number>()
  for (let from = 0, to = 0; from < present.length && to < wanted.length;) {
    if (score(from, to) === weight(from, to) + score(from + 1, to + 1)) kept.set(to++, from++)
    else if (score(from, to) === score(from + 1, to)) from++
    else to++
  }

  return kept
}
