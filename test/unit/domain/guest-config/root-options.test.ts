import {expect} from 'chai'
import {rootOnlyOptions} from '../../../../src/domain/guest-config/root-options.js'
import {Secret} from '../../../../src/domain/text/secret.js'
import {uuidFrom} from '../../../../src/domain/text/uuid.js'

describe('options reserved for root@pam', () => {
  const keys = (options: Parameters<typeof rootOnlyOptions>[0]) => rootOnlyOptions(options).map(({key}) => key)

  it('options without a privilege and node devices and files are reserved for root@pam', () => {
    expect(
      keys({
        args: '-snapshot',
        hookscript: 'local:snippets/a.pl',
        affinity: '0-3',
        serial0: '/dev/ttyS0',
        hostpci0: '0000:01:00.0,pcie=1',
        usb0: 'host=1234:5678',
        scsi0: '/dev/sdb',
        scsi1: 'lvm:0,import-from=/root/a.raw',
        parallel0: '/dev/parport0',
      }),
    ).to.have.length(9)
  })

  it('other options are not reserved for root@pam', () => {
    expect(
      keys({
        cores: 4,
        serial0: 'socket',
        hostpci0: 'mapping=gpu',
        usb0: 'spice',
        usb1: 'mapping=stick,usb3=1',
        scsi0: 'lvm:0,import-from=local:import/a.raw',
        cipassword: new Secret('/x'),
        description: '/x',
      }),
    ).to.deep.equal([])
  })
})

describe('a UUID', () => {
  it('generated UUIDs are version 4', () => {
    let seed = 0
    const random = () => (seed = (seed + 0.37) % 1)
    expect(uuidFrom(random)).to.match(/^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/)
    expect(uuidFrom(() => 0.999)).to.equal('ffffffff-ffff-4fff-bfff-ffffffffffff')
  })
})
