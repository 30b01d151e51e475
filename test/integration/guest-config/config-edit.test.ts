import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES, SCHEMA_RELEASE} from '../../helpers/proxmox/releases.js'

for (const pveVersion of RELEASES) {
  describe(`config edit and diff, Proxmox VE ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})

    /** An editor that runs these lines of shell with the file as $1. */
    const editor = (lines: string) => {
      const file = homelab.folder.write('my editor', `#!/bin/sh\n${lines}\n`, 0o755)
      return {EDITOR: `'${file}'`, TMPDIR: homelab.folder.path}
    }

    const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET')
    const leftOver = () => fs.readdirSync(homelab.folder.path).filter((name) => name.startsWith('homelab-'))

    describe('edit', () => {
      it("the editor's file is named after the VMID, because guest names are untrusted", async () => {
        const seen = path.join(homelab.folder.path, 'seen')
        await homelab.json('vm config edit scratch', {env: editor(`basename "$1" > '${seen}'`)})
        expect(fs.readFileSync(seen, 'utf8')).to.match(/^qemu-\d+\.conf\n$/)
      })

      for (const [noun, name] of [
        ['vm', 'scratch'],
        ['lxc', 'playground'],
      ] as const) {
        it(`${noun}: sends only the changed keys`, async () => {
          await homelab.json(`${noun} config set ${name} description=one onboot=yes`)
          const env = editor(
            `cp "$1" "${homelab.folder.path}/seen"; ls -l "$1" > "${homelab.folder.path}/mode"; sed -i -e 's/^cores: .*/cores: 3/' -e '/^onboot:/d' -e 's/^description: .*/description:\\n  two\\n  lines/' "$1"`,
          )
          const result = await homelab.json(`${noun} config edit ${name} --yes`, {env})
          expect(result.changes.map(({key}: {key: string}) => key)).to.deep.equal(['cores', 'description', 'onboot'])
          const {config} = await homelab.json(`${noun} config show ${name}`)
          expect(config).to.include({cores: 3, description: 'two\nlines'}).and.not.have.property('onboot')
          expect(homelab.folder.read('seen'))
            .to.match(/^# Configuration of .*\n/)
            .and.match(/^memory: \d+$/m)
          expect(homelab.folder.read('mode')).to.match(/^-rw------- /)
          expect(leftOver()).to.deep.equal([])
        })
      }

      it('does nothing if the edited text is unchanged or equivalent', async () => {
        const result = await homelab.json('vm config edit scratch', {env: editor('true')})
        expect(result).to.include({changed: false})
        expect(await homelab.json('vm config edit scratch', {env: editor('echo "# note" >> "$1"')})).to.include({
          changed: false,
        })
        expect(writes()).to.deep.equal([])
        expect(leftOver()).to.deep.equal([])
      })

      it('refuses a name that another guest has, unless duplicates are allowed', async () => {
        const env = editor(`sed -i 's/^name: .*/name: db/' "$1"`)
        const edit = 'vm config edit scratch --yes'
        expect((await homelab.json(edit, {exitCode: 6, env})).error.code).to.equal('already-exists')
        expect(writes()).to.deep.equal([])
        expect((await homelab.json(`${edit} --allow-duplicate`, {env})).changed).to.equal(true)
      })

      it('does nothing if the editor fails or is missing', async () => {
        const failed = await homelab.json('vm config edit scratch --yes', {
          exitCode: 8,
          env: editor('echo cores: 9 > "$1"; exit 3'),
        })
        expect(failed.error.message).to.contain('exited with code 3')
        await homelab.json('vm config edit scratch --yes', {exitCode: 2, env: {EDITOR: '/nowhere/vi'}})
        const none = await homelab.json('vm config edit scratch --yes', {exitCode: 2, env: {EDITOR: '', VISUAL: ''}})
        expect(none.error.hint).to.contain('EDITOR')
        expect(writes()).to.deep.equal([])
      })

      it('shows the difference and asks, and keeps the edited text without a terminal', async () => {
        const {json, stderr} = await homelab.run('vm config edit scratch --json', {
          exitCode: 2,
          env: editor(`sed -i 's/^cores: .*/cores: 3/' "$1"`),
        })
        expect(stderr).to.contain('- cores: 1\n').and.contain('+ cores: 3\n')
        expect(json().error.hint).to.contain('--yes').and.contain(json().error.details.editedFile)
        expect(fs.readFileSync(json().error.details.editedFile, 'utf8')).to.contain('cores: 3')
        expect(writes()).to.deep.equal([])
      })

      it('keeps the text when a line is wrong, or a key unknown', async () => {
        await homelab.startCluster({pveVersion: SCHEMA_RELEASE})
        const wrong = await homelab.json('vm config edit scratch --yes', {
          exitCode: 2,
          env: editor('echo oops >> "$1"'),
        })
        expect(fs.existsSync(wrong.error.details.editedFile)).to.equal(true)
        const unknown = await homelab.json('vm config edit scratch --yes', {
          exitCode: 2,
          env: editor('echo "core: 2" >> "$1"'),
        })
        expect(unknown.error.hint).to.contain('cores').and.contain(unknown.error.details.editedFile)
        expect(writes()).to.deep.equal([])
      })

      it('keeps the text when the configuration was changed meanwhile, and overwrites nothing', async () => {
        const guests = homelab.cluster.simulator.world.store.of('guests')
        homelab.cluster.intercept = ({method}) => {
          if (method === 'PUT') guests.update(103, {config: {...guests.get(103)!.config, onboot: 0}})
          return undefined
        }

        const result = await homelab.json('vm config edit scratch --yes', {
          exitCode: 6,
          env: editor(`sed -i 's/^cores: .*/cores: 3/' "$1"`),
        })
        expect(result.error.code).to.equal('digest-changed')
        expect(result.error.details.changedMeanwhile).to.deep.equal([{key: 'onboot', before: true, after: false}])
        expect(fs.readFileSync(result.error.details.editedFile, 'utf8')).to.contain('cores: 3')
        expect(guests.get(103)!.config['cores']).to.equal(1)
      })

      it('never sends the placeholder of a hidden password', async () => {
        await homelab.run('vm cloudinit set scratch --password-stdin', {stdin: 'Sesame1\n'})
        const before = homelab.cluster.simulator.world.store.of('guests').get(103)!.config['cipassword']
        await homelab.json('vm config edit scratch --yes', {env: editor(`sed -i 's/^cores: .*/cores: 3/' "$1"`)})
        const after = homelab.cluster.simulator.world.store.of('guests').get(103)!.config
        expect(after).to.include({cores: 3, cipassword: before})
      })
    })

    describe('diff', () => {
      it('compares two guests without the keys that always differ', async () => {
        const differ = await homelab.json('vm config diff db scratch', {exitCode: 1})
        expect(differ).to.include({same: false})
        const keys = differ.differences.map(({key}: {key: string}) => key)
        expect(keys).to.include('memory')
        for (const key of ['name', 'net0', 'smbios1', 'meta']) expect(keys).not.to.include(key)

        const all = await homelab.json('vm config diff db scratch --all-keys', {exitCode: 1})
        expect(all.differences.map(({key}: {key: string}) => key)).to.include.members(['name', 'net0', 'smbios1'])
        const self = await homelab.run('vm config diff db 100')
        expect(self).to.include({stdout: ''})
      })

      it('compares a guest with itself at a snapshot and after a restart', async () => {
        await homelab.json('api post /nodes/pve1/qemu/100/snapshot -d snapname=early --wait')
        await homelab.json('vm config set db cores=7 description=new')
        const at = await homelab.run('vm config diff db --at early', {exitCode: 1})
        expect(at.stdout).to.match(/^--- db \(VM 100\) at early\n\+\+\+ db \(VM 100\) now\n/)
        expect(at.stdout).to.contain('+ cores: 7\n').and.contain('+ description: new\n')
        const pending = await homelab.json('vm config diff db --pending', {exitCode: 1})
        expect(pending.differences.map(({key}: {key: string}) => key)).to.deep.equal(['cores'])
        expect(pending.right).to.include({pending: true})
        await homelab.json('vm config diff git --pending')
      })

      for (const words of ['db', 'db git --pending', 'db --pending --at x']) {
        it(`refuses: ${words}`, async () => {
          await homelab.json(`vm config diff ${words}`, {exitCode: 2})
        })
      }
    })
  })
}
