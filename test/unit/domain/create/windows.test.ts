import {expect} from 'chai'
import {lacksDrivers, windowsNotes, windowsOn} from '../../../../src/domain/create/windows.js'
import {parseDiskSpec} from '../../../../src/domain/device/disk-spec.js'
import {expectOk} from '../../../helpers/result.js'

const ISO_IMAGES: Readonly<Record<string, readonly string[]>> = {
  win11: [
    'Win11_24H2_English_x64.iso',
    'Windows.iso',
    'windows-11.iso',
    'en-us_windows_11_business_editions_version_24h2_updated_sept_2024_x64_dvd_c0f8f2b5.iso',
    'SW_DVD9_Win_Pro_11_24H2_64BIT_English_Pro_Ent_EDU_N_MLF_X23-69812.ISO',
    'SW_DVD9_Win_Server_STD_CORE_2022_2108.15_64Bit_English_DC_STD_MLF_X23-31801.ISO',
    'en-us_windows_server_2025_x64_dvd_b7ec10f3.iso',
    'SERVER_EVAL_x64FRE_en-us.iso',
    '26100.1742.240906-0331.ge_release_svc_refresh_SERVER_EVAL_x64FRE_en-us.iso',
    '22631.2428.231001-0608.23H2_NI_RELEASE_SVC_REFRESH_CLIENTENTERPRISEEVAL_OEMRET_x64FRE_en-us.iso',
  ],
  win10: [
    'Win10_22H2_English_x64v1.iso',
    'en_windows_10_enterprise_ltsc_2019_x64_dvd_5795bb03.iso',
    'SW_DVD9_Win_Pro_10_22H2.15_64BIT_English_Pro_Ent_EDU_N_MLF_X23-67543.ISO',
    'en_windows_server_2019_x64_dvd_4cb967d8.iso',
    'Windows_Server_2016_Datacenter_EVAL_en-us_14393_refresh.ISO',
    '17763.3650.221105-1748.rs5_release_svc_refresh_SERVER_EVAL_x64FRE_en-us.iso',
  ],
  win8: ['Win8.1_English_x64.iso', 'en_windows_server_2012_r2_with_update_x64_dvd_6052708.iso'],
  win7: ['en_windows_7_ultimate_with_sp1_x64_dvd_u_677332.iso'],
  none: [
    'virtio-win-0.1.262.iso',
    'debian-12.7.0-amd64-netinst.iso',
    'ubuntu-24.04-live-server-amd64.iso',
    'darwin.iso',
  ],
}

describe('Windows ISO images', () => {
  for (const [osType, names] of Object.entries(ISO_IMAGES)) {
    for (const name of names) {
      it(`${name}: ${osType}`, () => expect(windowsOn(`local:iso/${name}`) ?? 'none').to.equal(osType))
    }
  }

  it('a Windows ISO needs drivers unless they are already attached', () => {
    const disks = [expectOk(parseDiskSpec('nas:iso/virtio-win.iso,media=cdrom', 'qemu'))]
    expect(lacksDrivers({disks: [], options: {ostype: 'win11'}})).to.equal(true)
    expect(lacksDrivers({disks, options: {ostype: 'win11'}})).to.equal(false)
    expect(lacksDrivers({disks: [], options: {ostype: 'l26'}})).to.equal(false)
  })

  it('the hint names the driver that Windows Setup needs, and reports that it is missing', () => {
    const vm = {ostype: 'win11', bios: 'ovmf', tpmstate0: 'a:1'}
    const setUp = 'set up for Windows 11/2022/2025: UEFI, TPM 2.0'
    expect(windowsNotes({...vm, sata0: 'a:64'})).to.deep.equal([setUp])
    expect(windowsNotes({...vm, scsi0: 'a:64', ide0: 'nas:iso/virtio-win.iso,media=cdrom'})).to.deep.equal([
      setUp,
      'in Windows Setup, load the driver vioscsi from nas:iso/virtio-win.iso to see the disk',
    ])
    expect(windowsNotes({ostype: 'win10', virtio0: 'a:64'})).to.deep.equal([
      'set up for Windows 10/2016/2019',
      'Windows Setup has no driver for virtio0: attach virtio-win.iso, or use --disk with bus=sata',
    ])
    expect(windowsNotes({ostype: 'l26', scsi0: 'a:8'})).to.deep.equal([])
  })
})
