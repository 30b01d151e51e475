import {listItems} from '../../domain/text/lines.js'
import type {Call} from '../kernel/call.js'
import {permissionError} from '../kernel/pve-error.js'
import type {World} from '../kernel/world.js'

/** Normalizes tags: without duplicates, separated by `;`, and by default sorted and in lower case. */
export function uniqueTags(world: World, text: string): string {
  const {caseSensitive, ordering} = tagStyle(world)
  const tags = [...new Set(listItems(text).map((tag) => (caseSensitive ? tag : tag.toLowerCase())))]
  return (ordering === 'config' ? tags : tags.sort()).join(';')
}

function tagStyle(world: World): {caseSensitive: boolean; ordering: string} {
  const style = world.store.of('datacenter').get('options')?.['tag-style']
  const text = typeof style === 'string' ? style : ''
  return {
    caseSensitive: /(?:^|,)case-sensitive=(?:1|on|yes|true)/i.test(text),
    ordering: /(?:^|,)ordering=(\w+)/.exec(text)?.[1] ?? 'alphabetical',
  }
}

/** Checks that the caller may change tags: with the privilege for the guest's options, and for registered tags only as an administrator. */
export function checkTags(call: Call, vmid: number, before: string, after: string): void {
  const old = new Set(listItems(before))
  const now = new Set(listItems(after))
  const changed = [...now].filter((tag) => !old.has(tag)).concat([...old].filter((tag) => !now.has(tag)))
  if (changed.length === 0) return

  const {world} = call
  const registered = world.store.of('datacenter').get('options')?.['registered-tags']
  const privileged = new Set(Array.isArray(registered) ? registered.map(String) : listItems(String(registered ?? '')))
  if (!call.has('/', 'Sys.Modify')) {
    for (const tag of changed) {
      if (privileged.has(tag)) permissionError(`/, Sys.Modify`)
    }
  }

  // The pool of a new guest does not count (`assert_tag_permissions` in pve-guest-common).
  call.check(`/vms/${vmid}`, 'VM.Config.Options')
}
