import {expect} from 'chai'
import {
  noBackup,
  notesTemplate,
  ownerLabel,
  parseBackupAddress,
  parseBackupVolume,
  pickBackup,
  requireExplicitBackup,
  volumeOfArchive,
  type Backup,
} from '../../../src/domain/backup/backup.js'
import {readBackupLog} from '../../../src/domain/backup/log.js'
import {disksWithoutData, parseSavedConfig} from '../../../src/domain/backup/saved-config.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const backup = (time: string): Backup => ({
  volume: `nas:backup/${time}`,
  vmid: 101,
  type: 'qemu',
  time,
  protected: false,
  storage: 'nas',
  node: 'pve1',
  shared: true,
})

describe('names of backups', () => {
  it('a backup name identifies its guest', () => {
    const file = 'nas:backup/vzdump-lxc-200-2026_01_02-03_04_05.tar.zst'
    expect(parseBackupVolume(file)).to.deep.equal({storage: 'nas', type: 'lxc', vmid: 200, server: false})
    const server = 'pbs:backup/vm/101/2026-01-02T03:04:05Z'
    expect(parseBackupVolume(server)).to.deep.equal({storage: 'pbs', type: 'qemu', vmid: 101, server: true})
    expect(parseBackupVolume('nas:backup/mine.vma')).to.deep.equal({storage: 'nas', server: false})
    expect(parseBackupVolume('nas:iso/debian.iso')).to.equal(undefined)
    expect(volumeOfArchive('nas', '/mnt/pve/nas/dump/vzdump-lxc-200-2026_01_02-03_04_05.tar.zst')).to.equal(file)
    expect(volumeOfArchive('pbs', 'vm/101/2026-01-02T03:04:05Z')).to.equal(server)
  })

  it('a backup reference is a volume, or a guest and a time', () => {
    for (const good of [
      'web@latest',
      '101@oldest',
      'web@2026-01-02 03:04:05',
      'web@2026-01-02',
      'web@2026-01-02T03:04:05Z',
    ]) {
      expect(parseBackupAddress(good).isOk(), good).to.equal(true)
    }

    expect(expectOk(parseBackupAddress('nas:backup/mine.vma'))).to.deep.equal({volume: 'nas:backup/mine.vma'})
    for (const bad of [
      '',
      'vzdump-qemu-101-2026_01_02-03_04_05.vma',
      'web@',
      'web@newest',
      'web@2026-02-31',
      'web@yesterday',
      '@latest',
      'nas:iso/x.iso',
    ]) {
      expect(expectErr(parseBackupAddress(bad)).kind, bad).to.equal('usage')
    }
  })

  it('a guest alone means its newest backup, but is not enough to delete it', () => {
    for (const guest of ['web', '101']) {
      expect(expectOk(parseBackupAddress(guest))).to.deep.equal({guest, which: 'latest'})
      expect(expectErr(requireExplicitBackup(guest)).kind).to.equal('usage')
    }

    for (const text of ['web@latest', 'nas:backup/mine.vma']) expect(requireExplicitBackup(text).isOk()).to.equal(true)
  })

  it('a backup reference selects one backup, or lists the candidates', () => {
    const all = ['2026-01-02T03:04:05Z', '2026-01-03T03:04:05Z', '2026-01-02T23:00:00Z'].map((time) => backup(time))
    const pick = (which: string) => pickBackup(all, {guest: 'web', which})
    expect(expectOk(pick('latest')).time).to.equal('2026-01-03T03:04:05Z')
    expect(expectOk(pick('oldest')).time).to.equal('2026-01-02T03:04:05Z')
    expect(expectOk(pick('2026-01-01')).time).to.equal('2026-01-02T03:04:05Z')
    expect(expectOk(pick('2026-01-02T23:00Z')).time).to.equal('2026-01-02T23:00:00Z')
    expect(expectErr(pick('2026-01-02'))).to.include({kind: 'ambiguous-name'})
    expect(expectErr(pick('2025-01-02'))).to.include({kind: 'not-found'})
    expect(expectErr(pick('2026-01-02')).hint).to.contain(`${all[2]!.volume} (2026-01-02 15:00:00 -08:00)`)
    expect(expectErr(pick('2025-01-02')).hint).to.match(/: 2026-01-02 19:04:05, 2026-01-02 15:00:00, /)
    expect(expectErr(pickBackup([], {guest: 'web', which: 'latest'})).kind).to.equal('not-found')
  })

  for (const [which, expected] of [
    ['2026-11-01 01:30:05', 'ambiguous-name'],
    ['2026-11-01 01:30:05 -07:00', '2026-11-01T08:30:05Z'],
    ['2026-11-01T01:30-08:00', '2026-11-01T09:30:05Z'],
    ['2026-11-01T09:30:04Z', 'not-found'],
    ['2026-03-08 02:30', 'not-found'],
    ['2026-03-08T03:30', '2026-03-08T10:30:05Z'],
  ] as const) {
    it(`when the clocks change in Los Angeles, web@${which} gives ${expected}`, () => {
      const all = ['2026-03-08T10:30:05Z', '2026-11-01T08:30:05Z', '2026-11-01T09:30:05Z'].map((time) => backup(time))
      const picked = pickBackup(all, {guest: 'web', which})
      expect(picked.isOk() ? picked.value.time : picked.error.kind).to.equal(expected)
    })
  }

  it('a date is ambiguous if a safety copy shares it with a backup', () => {
    const all = [backup('2026-01-02T10:00:00Z'), {...backup('2026-01-02T11:00:00Z'), safetyCopy: true as const}]
    expect(expectErr(pickBackup(all, {guest: 'web', which: '2026-01-02'})).kind).to.equal('ambiguous-name')
  })

  it('a time that was pasted without quotes gets a hint', () => {
    expect(expectErr(parseBackupAddress('17:00:00')).hint).to.contain('"2026-01-31 17:00:00"')
  })

  it('a backup reference without a time skips safety copies, and a hint names them', () => {
    const [old, copy] = ['2026-01-02T03:04:05Z', '2026-01-03T03:04:05Z'].map((time) => ({
      ...backup(time),
      safetyCopy: true as const,
    }))
    const failed = expectErr(pickBackup([old!, copy!], {guest: 'web', which: 'latest'}))
    expect(failed.hint).to.match(/ nas:backup\/2026-01-03T03:04:05Z$/)
    expect(pickBackup([old!, copy!], {guest: 'web', which: '2026-01-02'}).isErr()).to.equal(true)
    expect(expectOk(pickBackup([old!, copy!], {guest: 'web', which: '2026-01-02 19:04:05'}))).to.equal(copy)
    expect(noBackup('my db').hint).to.match(/homelab proxmox backup run 'my db'$/)
  })

  it('a backup name identifies even a deleted guest', () => {
    expect(ownerLabel({guest: 'web', type: 'qemu', vmid: 101})).to.equal('web (VM 101)')
    expect(ownerLabel({type: 'lxc', vmid: 200})).to.equal('container 200')
    expect(ownerLabel({})).to.equal('an unknown guest')
  })
})

describe('notes of a backup', () => {
  it('backup notes are one line with known variables', () => {
    expect(expectOk(notesTemplate('{{guestname}}\nbefore'))).to.equal('{{guestname}}\\nbefore')
    expect(expectOk(notesTemplate('C:\\temp'))).to.equal('C:\\\\temp')
    expect(expectOk(notesTemplate('a\\nb'))).to.equal('a\\nb')
    expect(expectErr(notesTemplate('{{name}}')).details).to.include({field: 'notes'})
  })
})

describe('the log of a backup task', () => {
  it('the backup log gives the result of each guest', () => {
    const {error, guests, waiting} = readBackupLog([
      'INFO: trying to get global lock - waiting...',
      'INFO: got global lock',
      'INFO: starting new backup job: vzdump 101 102 200 --storage nas',
      'INFO: Starting Backup of VM 101 (qemu)',
      "INFO: creating vzdump archive '/mnt/pve/nas/dump/vzdump-qemu-101-2026_01_02-03_04_05.vma.zst'",
      'INFO:  42% (1.0 GiB of 2.0 GiB) in 3s, read: 1.0 MiB/s, write: 1.0 MiB/s',
      'INFO: archive file size: 12MB',
      'INFO: Finished Backup of VM 101 (00:00:05)',
      'INFO: Starting Backup of VM 102 (qemu)',
      'ERROR: Backup of VM 102 failed - VM is locked (backup)',
      "ERROR: Backup of VM 999 failed - unable to find VM '999'",
      'INFO: Starting Backup of VM 200 (lxc)',
      "INFO: creating Proxmox Backup Server archive 'ct/200/2026-01-02T03:04:05Z'",
      'TASK ERROR: job errors',
    ])
    expect(guests.get(101)).to.deep.include({state: 'done', complete: true, fraction: 0.42})
    expect(guests.get(102)).to.deep.equal({state: 'failed', complete: false, error: 'VM is locked (backup)'})
    expect(guests.get(999)).to.include({state: 'failed', error: "unable to find VM '999'"})
    expect(guests.get(200)).to.deep.equal({state: 'running', complete: false, archive: 'ct/200/2026-01-02T03:04:05Z'})
    expect([error, waiting]).to.deep.equal(['job errors', false])
    expect(readBackupLog(['INFO: trying to get global lock - waiting...']).waiting).to.equal(true)
  })

  it('a silent agent leaves a backup unfrozen only if the freeze was skipped', () => {
    const isUnfrozen = (step: string) =>
      readBackupLog([
        'INFO: Starting Backup of VM 101 (qemu)',
        `INFO: skipping guest ${step} - agent configured but not running?`,
      ]).guests.get(101)?.isUnfrozen
    expect(['filesystem freeze', 'time sync'].map(isUnfrozen)).to.deep.equal([true, undefined])
  })
})

describe('a saved configuration', () => {
  it('a saved configuration is read without snapshots and passwords', () => {
    const text =
      '#my%20notes\n#qmdump#map:scsi0:drive-scsi0:nas::\nname: web\ncipassword: $5$x\nlxc.a: 1\nlxc.a: 2\n[old]\nname: was'
    expect(parseSavedConfig(text)).to.deep.equal({
      values: {name: 'web', cipassword: '**********', 'lxc.a': '1\n2'},
      description: 'my notes',
    })
  })
})

describe('the disks without data in an archive', () => {
  const VOLUME = 'lvm:vm-101-disk-0'
  const MAP = '#qmdump#map:scsi0:drive-scsi0:lvm:raw:'

  it('saved disks, ISO images, empty drives and cloud-init drives are not named', () => {
    const drives = ['none', 'local:iso/a.iso', 'lvm:vm-101-cloudinit'].map(
      (volume, slot) => `ide${slot}: ${volume},media=cdrom`,
    )
    expect(disksWithoutData([`scsi0: ${VOLUME}`, ...drives, MAP].join('\n'))).to.deep.equal([])
  })

  for (const [disguise, text] of Object.entries({
    'a CD-ROM drive': `ide2: media=cdrom,volume=${VOLUME}`,
    'the alias of ide2': `cdrom: ${VOLUME}`,
    'saved memory': `vmstate: ${VOLUME}`,
    'a repeated key': `scsi0: ${VOLUME}\nscsi0: none,backup=0`,
    'a line with spaces': `scsi0: ${VOLUME}, ,ssd=1\n${MAP}`,
    'a disk with a malformed map': `scsi0: ${VOLUME}\n${MAP}x:`,
  })) {
    it(`the volume of another guest is found in ${disguise}`, () => {
      expect(disksWithoutData(text).join(', ')).to.contain(VOLUME)
    })
  }
})
