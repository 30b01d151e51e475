import {expect} from 'chai'
import type {Programs} from '../../../../src/autopilot/core/programs/program.js'
import {recreateContainer} from '../../../../src/autopilot/platforms/unraid/containers.js'
import {parseTemplate} from '../../../../src/autopilot/platforms/unraid/templates.js'
import {expectErr} from '../../../helpers/result.js'

describe('an Unraid container with Tailscale', () => {
  it("a container with Tailscale is not passed to Unraid's rebuild_container, which would break it", async () => {
    const fields = '<Name>notes</Name><Repository>notes</Repository><TailscaleEnabled>true</TailscaleEnabled>'
    const template = await parseTemplate('my-notes.xml', `<Container>${fields}</Container>`)
    // Running any program would throw.
    const server = {host: undefined, programs: {} as Programs}
    const failed = expectErr(await recreateContainer(server, template!, 'sha256:1', 'rebuild_container'))
    expect(failed.message).to.contain('Tailscale')
  })
})
