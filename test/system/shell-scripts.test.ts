import {execFileSync, spawnSync} from 'node:child_process'
import {expect} from 'chai'
import {withoutComments} from '../../src/domain/shell/script.js'
import {embeddedScripts, shellScripts} from '../helpers/files/script-files.js'

function expectSuccess(program: string, args: readonly string[]): void {
  const {error, status, stderr, stdout} = spawnSync(program, args, {encoding: 'utf8'})
  expect(status, error?.message ?? stdout + stderr).to.equal(0)
}

const embedded = (extension: string) => embeddedScripts().filter(({name}) => name.endsWith(extension))

describe('shell scripts', () => {
  const all = shellScripts().map(({path}) => path)

  it('ShellCheck accepts every script @smoke', () => {
    expectSuccess('shellcheck', all)
  })

  it('shfmt would change no script @smoke', () => {
    expectSuccess('shfmt', ['--diff', ...all])
  })

  it('dash and BusyBox can parse every embedded script @smoke', () => {
    for (const {path} of embedded('.sh')) {
      expectSuccess('dash', ['-n', path])
      expectSuccess('busybox', ['sh', '-n', path])
    }
  })

  for (const [port, isShare] of [
    [2049, true],
    [445, true],
    [8080, false],
  ] as const) {
    it(`a server on port ${port} ${isShare ? 'makes' : 'does not make'} a guest a file server`, () => {
      const {path} = embedded('.sh').find(({name}) => name.endsWith('find-package-manager.sh'))!
      const serve = `net.createServer().listen(${port}, () => process.exit(child_process.spawnSync('sh', process.argv.slice(1), {stdio: 'inherit'}).status))`
      const words = ['--map-root-user', '--net', process.execPath, '--eval', serve, path]
      expect(execFileSync('unshare', words, {encoding: 'utf8'}).endsWith(' shares\n')).to.equal(isShare)
    })
  }

  it('an embedded script loses nothing but comments when it is sent @smoke', () => {
    const minified = (input: string) => execFileSync('shfmt', ['--posix', '--minify'], {input, encoding: 'utf8'})
    for (const {name, text} of embedded('.sh')) expect(minified(withoutComments(text)), name).to.equal(minified(text))
  })
})
