import {execFileSync, spawnSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {NO_FOLLOW} from '../../../../../src/autopilot/core/programs/no-follow.js'
import {MOVE} from '../../../../../src/autopilot/platforms/files/in-place/private-mount.js'

/** Stands for a host that cannot make a private mount, so that only the functions keep links out. */
const START = [NO_FOLLOW, MOVE, 'mount=$1', 'use_mount "$mount" "$mount"', 'enter "$mount"'].join('\n')

for (const shell of ['sh', 'bash']) {
  describe(`the shell functions that follow no links, in ${shell}`, () => {
    let home: string
    const at = (name: string): string => path.join(home, name)
    const victim = (): string => execFileSync('find', [at('victim'), '-printf', '%p %m %T@\n'], {encoding: 'utf8'})
    const run = (script: string): number | null =>
      spawnSync(shell, ['-ec', `${START}\n${script}`, 'sh', at('mount')]).status

    beforeEach(() => {
      home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-links-'))
      for (const folder of ['mount', 'victim']) {
        fs.mkdirSync(at(folder))
        fs.writeFileSync(at(`${folder}/file`), 'text')
      }

      fs.symlinkSync(at('victim'), at('mount/to-folder'))
      fs.symlinkSync(at('victim/file'), at('mount/to-file'))
      fs.symlinkSync(at('victim/new'), at('mount/to-nothing'))
    })
    afterEach(() => fs.rmSync(home, {force: true, recursive: true}))

    it('create folders, move files and set modes', () => {
      const script = `set_mode ./file 604
        move "$mount/a/b c" ./file
        set_mode ./a 710`
      expect(run(script)).to.equal(0)
      expect(fs.statSync(at('mount/a/b c/file')).mode & 0o777).to.equal(0o604)
      expect(fs.statSync(at('mount/a')).mode & 0o777).to.equal(0o710)
    })

    const attacks = {
      'a new folder behind a link': 'make_and_enter "$mount/to-folder/a/b"',
      'a move through a link': 'from_here_to "$mount/to-folder" mv -T $HERE/file $THERE/new',
      'a move through a mount of another folder':
        'mkdir a ../a; use_mount "$mount" "$mount/.."; move "$mount/a" ./file',
      'the mode of a linked file': 'set_mode ./to-file 4777',
      'the mode of a linked folder': 'set_mode ./to-folder 777',
      'the mode of a locked file that becomes a link, after root has dropped its rights': `own_uid=1000 DROPPED_ROOT=1
        can_open() { false; }
        chmod() { mv to-file file; command chmod "$@"; }
        timeout() { mv to-file file; command timeout "$@"; }
        set_mode ./file 4777`,
      'the mode of a FIFO': 'mkfifo fifo; set_mode ./fifo 777',
      'a new file at a dangling link': 'create_file ./to-nothing',
      'the mode of a file that becomes a link after its check':
        'timeout() { mv to-file file; command timeout "$@"; }; set_mode ./file 4777',
      'the mode of a file that becomes a FIFO after its check':
        'timeout() { rm file; mkfifo file; shift 2; command timeout 0.1 "$@"; }; set_mode ./file 777',
    }
    for (const [name, script] of Object.entries(attacks)) {
      it(`refuse ${name}`, () => {
        const before = victim()
        expect(run(script)).to.equal(1)
        expect(victim()).to.equal(before)
      })
    }
  })
}
