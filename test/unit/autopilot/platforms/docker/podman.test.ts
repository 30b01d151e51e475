import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import sinon from 'sinon'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {describeApplication} from '../../../../../src/autopilot/platforms/docker/backup/describe.js'
import {refusePodman} from '../../../../../src/autopilot/platforms/docker/podman.js'
import {computer} from '../../../../../src/autopilot/platforms/files/discovery.js'
import type {HostSetup} from '../../../../../src/autopilot/platforms/host-kind.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

const REFUSAL = 'Podman on this machine is not supported, but its data folders can be backed up'
const PODMAN = 'echo podman version 5.8.6'

describe('Podman', () => {
  let folder: string
  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-podman-'))
    for (const name of ['sh', 'grep']) fs.symlinkSync(`/bin/${name}`, path.join(folder, name))
  })
  afterEach(() => fs.rmSync(folder, {recursive: true}))

  function hostWith(scripts: Record<string, string>): Programs {
    for (const [name, script] of Object.entries(scripts)) {
      fs.writeFileSync(path.join(folder, name), `#!/bin/sh\n${script}\n`, {mode: 0o755})
    }

    return new Programs({PATH: folder})
  }

  it('a host with only Podman is refused, but not once it has Docker too', async () => {
    expect(expectErr(await refusePodman(undefined, hostWith({podman: PODMAN}))).message).to.equal(REFUSAL)
    expect((await refusePodman(undefined, hostWith({docker: 'echo Docker version 28.5.2'}))).isOk()).to.equal(true)
  })

  it('a backup names Podman as the reason why it cannot describe a container', async () => {
    const described = await describeApplication({container: 'web'}, hostWith({docker: PODMAN}))
    expect(expectErr(described).message).to.equal(REFUSAL)
  })

  it('discovery proposes no Podman containers, and suggests adding their folders', async () => {
    const warn = sinon.stub()
    const found = await computer.find('localhost', hostWith({docker: PODMAN}), sinon.stub(), {
      warn,
    } as unknown as HostSetup)
    expect(expectOk(found)).to.deep.equal([])
    expect(String(warn.firstCall.firstArg)).to.equal(`${REFUSAL}. Add each folder: homelab autopilot add folder PATH`)
  })
})
