import {expect} from 'chai'
import {parseChanges, pathsToRead} from '../../../../../../src/autopilot/platforms/docker/layer/changes.js'
import {packagePaths} from '../../../../../../src/autopilot/platforms/docker/layer/origins.js'

describe("the paths in a container's own layer", () => {
  it('the changes of a container keep a line break in a name, and drop a forged path', () => {
    const changes = parseChanges('C /etc\nA /etc/a\nb\nD /gone\nA /etc/../host\n').map(Object.fromEntries)
    expect(changes.unwrapOr(undefined)).to.deep.equal({'/etc': false, '/etc/a\nb': true})
  })

  it('unknown output of docker diff is not taken for an unchanged container', () => {
    expect(['', '{"added":["/data"]}\n'].map((printed) => parseChanges(printed).isOk())).to.deep.equal([true, false])
  })

  it('many files are read through their folder, unless that contains a mount', () => {
    const filesIn = (folder: string) => Array.from({length: 30}, (_, index) => `${folder}/${index}`)
    expect(pathsToRead(['/a/b', '/a/c'], [])).to.deep.equal(['/a/b', '/a/c'])
    expect(pathsToRead([...filesIn('/app/lib'), '/x'], ['/app/data'])).to.deep.equal(['/app/lib', '/x'])
    expect(pathsToRead(filesIn('/app'), ['/app/data'])).to.deep.equal(filesIn('/app'))
  })

  it('a file whose name is not UTF-8 is read through its folder', () => {
    expect(pathsToRead(['/app/M\uFFFDrz/a', '/app/\uFFFD'], [])).to.deep.equal(['/app'])
  })

  it('the lists of dpkg and apk name the paths of packages', () => {
    expect(packagePaths('/.\n/opt/a b\n/lib/c\n')).to.deep.equal(['/.', '/opt/a b', '/lib/c'])
    expect(packagePaths('P:font\nF:usr/share\nR:a.ttf\nZ:Q1x\nF:opt\nR:b\n')).to.deep.equal([
      '/usr/share/a.ttf',
      '/opt/b',
    ])
  })
})
