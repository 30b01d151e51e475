import {expect} from 'chai'
import {clusterContext} from '../../../../src/autopilot/cli/cluster-context.js'
import {ConfigFolder} from '../../../helpers/cli/config-folder.js'

const CONTEXTS = `currentContext: lab
contexts:
  lab: {endpoints: ["https://lab.lan:8006"]}
  work: {endpoints: ["https://work.lan:8006"]}
`

describe('the cluster of an autopilot config file', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => folder.remove())

  const endpoint = async (env: Record<string, string>, context?: string, typed?: string) => {
    const found = await clusterContext(folder.environment({env}), {file: 'f', ...(context && {context})}, typed)
    return found.match(
      ({endpoints}) => endpoints.join(' '),
      ({message}) => message,
    )
  }

  it("the config file's cluster takes precedence over environment variables", async () => {
    folder.write('config.yaml', CONTEXTS)
    const other = {HOMELAB_CONTEXT: 'work', HOMELAB_ENDPOINTS: 'https://work.lan:8006'}
    expect(await endpoint(other, 'lab')).to.equal('https://lab.lan:8006')
    expect(await endpoint(other, 'lab', 'work')).to.equal('https://work.lan:8006')
    expect(await endpoint({HOMELAB_CONTEXT: 'work'})).to.equal('https://work.lan:8006')
  })
})
