/** Replaces the topic `ct`, which is Proxmox's abbreviation for a container, by `lxc`: `ct list` is `lxc list`. */
export function withLxcTopic(words: readonly string[]): readonly string[] {
  const topic = words.findIndex((word) => word !== 'help' && word !== 'proxmox')
  return words[topic] === 'ct' ? words.with(topic, 'lxc') : words
}
