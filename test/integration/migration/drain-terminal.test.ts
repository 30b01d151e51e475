import {expect} from 'chai'
import {useTerminal} from '../../helpers/terminal/terminal.js'

describe('draining at a terminal', () => {
  const {cluster, open} = useTerminal()

  it('drain shows the plan, asks, shows the progress and ends with one line', async () => {
    const no = open('proxmox node drain pve2')
    await no.sees('git (VM 101): pve2 -> pve1, online')
    await no.sees('Drain pve2?')
    no.type('n\r')
    await no.sees('EXIT=8')
    await no.end()

    let release = (): void => {}
    const held = new Promise<void>((resolve) => {
      release = resolve
    })
    cluster().intercept = ({method, path: to}) =>
      method === 'GET' && /:qmigrate:101:.*\/status$/.test(decodeURIComponent(to))
        ? {holdAnswer: () => held}
        : undefined
    const yes = open('proxmox node drain pve2')
    await yes.sees('Drain pve2?')
    yes.type('y\r')
    await yes.sees('drain of pve2: 1 of 2 50%')
    release()
    await yes.sees('2 guests moved, 0 shut down; no running guests on pve2')
    await yes.sees('EXIT=0')
    expect(yes.output).not.to.contain('undefined')
  })
})
