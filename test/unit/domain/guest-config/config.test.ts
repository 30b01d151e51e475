import {expect} from 'chai'
import {readConfigValue, sameConfigValue, wireValue} from '../../../../src/domain/guest-config/config.js'

describe('values of a configuration', () => {
  const read: readonly [key: string, raw: unknown, value: unknown][] = [
    ['onboot', 1, true],
    ['onboot', 'true', true],
    ['onboot', '0', false],
    ['cores', '4', 4],
    ['memory', 'current=2048', 'current=2048'],
    ['description', 'two\nlines\n', 'two\nlines'],
    ['sshkeys', 'ssh-ed25519%20AAAA%20me', 'ssh-ed25519 AAAA me'],
    ['cipassword', '$5$x', '**********'],
    ['lxc', [['lxc.a', '1'], 'b'], 'lxc.a: 1\nb'],
    ['pending', {}, undefined],
  ]
  for (const [key, raw, value] of read) {
    it(`read ${key} ${JSON.stringify(raw)} as ${JSON.stringify(value)}`, () =>
      expect(readConfigValue('qemu', key, raw)).to.equal(value))
  }

  const sent: readonly [key: string, text: string, value: string | undefined][] = [
    ['onboot', 'Yes', '1'],
    ['onboot', 'off', '0'],
    ['onboot', 'perhaps', undefined],
    ['cores', '4', '4'],
    ['cores', '4 of them', undefined],
    ['memory', '2GiB', '2048'],
    ['memory', '2048', '2048'],
    ['memory', 'current=2048', 'current=2048'],
    ['balloon', 'current=2048', undefined],
    ['memory', '1000KiB', undefined],
    ['name', '', undefined],
    ['name', '\n', undefined],
    ['sshkeys', 'ssh-ed25519 AAAA me', 'ssh-ed25519%20AAAA%20me'],
    ['sshkeys', 'ssh-ed25519%20AAAA', 'ssh-ed25519%20AAAA'],
  ]
  for (const [key, text, value] of sent) {
    it(`send ${key}=${JSON.stringify(text)} ${value === undefined ? 'never' : `as ${value}`}`, () =>
      expect(wireValue('qemu', key, text).unwrapOr(undefined as never)).to.equal(value))
  }

  const pairs: readonly [
    key: string,
    a: boolean | number | string | undefined,
    b: boolean | number | string | undefined,
    same: boolean,
  ][] = [
    ['cores', 4, '4', true],
    ['cores', 4, undefined, false],
    ['cores', undefined, undefined, true],
    ['tags', 'b;a', 'a,b', true],
    ['tags', 'a', 'a;b', false],
    ['description', 'text\n', 'text', true],
    ['description', 'a=1,b=2', 'b=2,a=1', false],
    ['net0', 'virtio=AA,bridge=vmbr0', 'bridge=vmbr0,virtio=AA', true],
    ['net0', 'virtio=AA,bridge=vmbr0', 'bridge=vmbr1,virtio=AA', false],
    ['name', 'web,db', 'db,web', false],
  ]
  for (const [key, a, b, same] of pairs) {
    it(`are ${same ? 'the same' : 'different'}: ${key} ${JSON.stringify(a)} and ${JSON.stringify(b)}`, () =>
      expect(sameConfigValue(key, a, b)).to.equal(same))
  }
})
