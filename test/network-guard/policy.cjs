/** Decides which addresses a test may reach, and records the attempts that were refused. */
const fs = require('node:fs')
const net = require('node:net')

// Read now, because tests replace `process.env`.
const log = {file: process.env.NETWORK_GUARD_LOG}
const SUITE_NAMESPACE = process.env.NETWORK_GUARD_NAMESPACE

const LOOPBACK = new net.BlockList()
LOOPBACK.addSubnet('127.0.0.0', 8)
LOOPBACK.addAddress('::1', 'ipv6')
// Connections to the unspecified address go to the local host.
LOOPBACK.addAddress('0.0.0.0')
LOOPBACK.addAddress('::', 'ipv6')

/** Identifies the network namespace of this process. Empty on systems without namespaces. */
function networkNamespace() {
  try {
    return fs.readlinkSync('/proc/self/ns/net')
  } catch {
    return ''
  }
}

/** A test that creates a network namespace may use any address inside it. */
const hasOwnNamespace = ![SUITE_NAMESPACE, ''].includes(networkNamespace())

/** @param {string} host a host name or an IP address, with or without brackets */
function isAllowed(host) {
  if (hasOwnNamespace) return true

  const address = host.replace(/^\[|\]$/g, '')
  const family = net.isIP(address)
  return family === 0 ? address.toLowerCase() === 'localhost' : LOOPBACK.check(address, `ipv${family}`)
}

/**
 * Records an attempt, so that the current test fails even if the caller ignores the error.
 * @param {string} attempt for example "connect to 192.0.2.1:22"
 * @returns the error that a machine without a network would report
 */
function refuse(attempt, code = 'ENETUNREACH') {
  try {
    fs.appendFileSync(log.file, `${attempt}\n`)
  } catch {
    // A chroot may hide the log. The attempt is refused all the same.
  }

  return Object.assign(new Error(`tests may not ${attempt}`), {code})
}

module.exports = {isAllowed, log, networkNamespace, refuse}
