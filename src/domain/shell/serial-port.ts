const SERIAL_PORT = /^serial[0-3]$/

/**
 * The serial port of a VM to use for a console; it must be a socket, not a port of the node.
 * @param config the VM's options by name
 * @param requested the port to use. Default: the port that is the VM's display, or the first one
 */
export function serialPortIn(config: Readonly<Record<string, unknown>>, requested?: string): string | undefined {
  const ports = Object.keys(config)
    .filter((key) => SERIAL_PORT.test(key) && config[key] === 'socket')
    .sort()
  if (requested !== undefined) return ports.find((port) => port === requested)

  const display = /^(?:type=)?(serial[0-3])(?:,|$)/.exec(String(config['vga'] ?? ''))?.[1]
  return ports.find((port) => port === display) ?? ports[0]
}
