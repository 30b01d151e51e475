/** True for the error of the library `ws` if its `handshakeTimeout` has expired. That error has no code. */
export function isHandshakeTimeout({message}: Error): boolean {
  return message.includes('handshake has timed out')
}
