import {expect} from 'chai'
import {aliasesOf, parseMountinfo} from '../../../../../src/autopilot/core/programs/mountinfo.js'

const MOUNTS = parseMountinfo(String.raw`20 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw
21 20 8:1 /data /my\040alias rw - ext4 /dev/sda1 rw
22 20 8:1 /data/media/films /films rw - ext4 /dev/sda1 rw
23 20 0:40 / /data/nas rw - nfs4 nas:/photos rw
24 20 0:40 /2026 /srv/photos rw - nfs4 nas:/photos rw
25 20 0:41 /@home /home rw - btrfs /dev/sdb rw
26 20 0:41 /@apps /apps rw - btrfs /dev/sdb rw
27 20 8:1 /data /covered rw - ext4 /dev/sda1 rw
28 27 0:42 / /covered rw - tmpfs none rw
`)

describe('the other paths of a folder', () => {
  const examples = {
    '/my alias/media': ['/data/media', '/films'],
    '/data': ['/my alias', '/films', '/srv/photos'],
    '/films/old': ['/data/media/films/old', '/my alias/media/films/old'],
    '/home/anna': [],
    '/opt': [],
  }
  for (const [folder, aliases] of Object.entries(examples)) {
    it(`bind mounts show ${folder} at ${aliases.join(' and ') || 'no other path'}`, () => {
      expect(aliasesOf(folder, MOUNTS)).to.have.members(aliases)
    })
  }
})
