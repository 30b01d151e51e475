import type {EndpointAttempt} from './request-error.js'

/** Says what to check after no connection could be established. */
export function unreachableHint({endpoint, reason}: EndpointAttempt): string {
  if (reason === 'dns') return 'The host name does not resolve. Check its spelling, or use the IP address'
  // `https://HOST` means port 8006 here, but 443 in a browser.
  if (!endpoint.endsWith(':8006')) return advice(reason)
  return `${advice(reason)}. Behind a reverse proxy or tunnel, name its port: ${endpoint.replace(/8006$/, '443')}`
}

function advice(reason: EndpointAttempt['reason']): string {
  switch (reason) {
    case 'proxy':
      return 'Check HTTPS_PROXY, and that the proxy allows this port. To connect directly, add the host to NO_PROXY'
    case 'tls':
      return 'The service on this port does not use TLS. Check the port: Proxmox VE listens on 8006'
    case 'refused':
    case 'reset':
      return 'The host is up, but nothing listens on this port. Check the port (8006) and that pveproxy is running'
    default:
      return 'Check that the host is on, that your network or VPN can reach it, and that no firewall blocks it. Add --debug to see the connection attempts'
  }
}
