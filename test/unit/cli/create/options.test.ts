import {expect} from 'chai'
import {fieldNames} from '../../../../src/cli/create/options.js'

describe('names of options in errors', () => {
  const tables = {'': {cores: {}, 'on-boot': {api: 'onboot'}}, 'network.': {ip: {api: String.raw`ipconfig\d`}}} as never
  for (const [name, flags, file, expected] of [
    ['cores', {}, undefined, '--cores'],
    ['onboot', {}, undefined, '--on-boot'],
    ['ipconfig0', {}, undefined, '--ip'],
    ['cores', {set: ['cores=1']}, undefined, '--set cores'],
    ['cores', {set: ['cores=1']}, 'web.yaml', '--set cores'],
    ['hotplug', {}, undefined, '--set hotplug'],
    ['cores', {}, 'web.yaml', 'cores in web.yaml'],
    ['cores', {cores: 2}, 'web.yaml', '--cores'],
    ['onboot', {}, 'web.yaml', 'onBoot in web.yaml'],
    ['ipconfig0', {}, 'web.yaml', 'network.ip in web.yaml'],
    ['hotplug', {}, 'web.yaml', 'options.hotplug in web.yaml'],
  ] as const) {
    it(`${name} with ${JSON.stringify(flags)}${file === undefined ? '' : ` and ${file}`}: ${expected}`, () => {
      expect(fieldNames(tables, flags, file)(name)).to.equal(expected)
    })
  }
})
