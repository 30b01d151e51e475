import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import {expect} from 'chai'
import {withoutRecoveryBundle} from '../helpers/autopilot/recovery-bundle.js'
import {putQuickRepository, QUICK_PASSWORD} from '../helpers/backup/copy-lab.js'
import {textOf, withDaemon} from '../helpers/dashboard-visitor.js'
import {useHomelab} from '../helpers/fixture.js'

const ORDER = randomBytes(200_000).toString('hex')

describe('a backup whose first destination is lost', () => {
  const homelab = useHomelab()
  withoutRecoveryBundle()
  const at = (name: string): string => `${homelab.folder.path}/${name}`
  const json = (line: string) => homelab.json(`autopilot ${line}`, {exitCode: 'any'})

  /** Backs up, deletes an order, and backs up again. Returns the IDs at the first destination, which the copies lack. */
  async function writeHistory(backend: string): Promise<{first: string; second: string}> {
    const password = homelab.folder.write('password', QUICK_PASSWORD)
    fs.chmodSync(password, 0o600)
    const repository = (name: string) => {
      putQuickRepository(at(name))
      return {repository: at(name), repository_password_file: password}
    }

    const main = backend === 'restic' ? repository('main') : {root: at('main')}
    const backup = {...main, retention: {keep_last: 9}, copies: [{name: 'usb', ...repository('usb')}]}
    const services = [{name: 'shop', type: 'generic', backup_paths: [at('shop')]}]
    homelab.folder.write('homelab-autopilot.yaml', JSON.stringify({backup, services}))
    homelab.folder.write('shop/prices.txt', 'prices')
    homelab.folder.write('shop/order.txt', ORDER)
    const first = (await json('backup run')).results[0].backup
    fs.rmSync(at('shop/order.txt'))
    return {first, second: (await json('backup run')).results[0].backup}
  }

  /** Changes bytes without changing a size, so that only a read finds the damage. */
  function damage(): void {
    const files = fs.readdirSync(at('main'), {recursive: true, withFileTypes: true}).filter((entry) => entry.isFile())
    for (const {name, parentPath} of files) {
      if (!/\.(?:tar\.\w+|gz)$/.test(name) && !parentPath.includes('/data/')) continue

      const file = `${parentPath}/${name}`
      fs.chmodSync(file, 0o600)
      fs.writeFileSync(file, fs.readFileSync(file).fill(1, 40))
    }
  }

  const remove = (): void => fs.rmSync(at('main'), {recursive: true})

  for (const [backend, loss, lose, tag] of [
    ['files', 'removed', remove, ' @smoke'],
    ['files', 'damaged', damage, ''],
    ['restic', 'removed', remove, ''],
    ['restic', 'damaged', damage, ''],
  ] as const) {
    it(`each command and page reads the copy of ${loss} ${backend} backups by the original's ID${tag}`, async () => {
      const {first, second} = await writeHistory(backend)
      const order = at('shop/order.txt')
      lose()

      await withDaemon(homelab, async (visitor) => {
        const query = new URLSearchParams({backup: first, path: order})
        const {html} = await visitor.run(`/services/shop/do/restore?backup=${first}`)
        expect(fs.existsSync(order) && fs.readFileSync(order, 'utf8') === ORDER, textOf(html)).to.equal(true)
        fs.rmSync(order)

        expect((await visitor.open(`/services/shop/download?${query}`)).html === ORDER).to.equal(true)
        expect(await visitor.read(`/services/shop/files?backup=${first}`)).to.contain('order.txt deleted')
        expect(await visitor.read(`/services/shop/files?backup=${second}`)).to.match(/Deleted earlier.*order\.txt/)
        expect(await visitor.read(`/services/shop/changes?backup=${second}`)).to.contain('order.txt')
        expect(await visitor.read('/services/shop/find?q=order')).to.contain('1 result in 2 backups')
        expect(await visitor.read(`/services/shop/versions?${query}`)).to.contain('Download')
        expect(
          (await visitor.open(`/services/shop/do/restore?backup=${second}`)).html.match(/<option/g),
        ).to.have.length(2)

        const list = await visitor.read('/services/shop')
        expect(list.match(/Files Changes Restore/g), list).to.have.length(2)
        expect(list).to.match(loss === 'removed' ? /primary \(unverified\) · copy in usb/ : /\(damaged\) · copy in usb/)
      })

      for (const from of ['', ' --from usb']) {
        for (const line of [
          `backup files shop --backup ${first}`,
          `backup find order shop --backup ${first}`,
          `backup diff shop --backup ${second} --against ${first}`,
          `restore shop --backup ${first} --path order.txt --to ${at(`out${from.length}`)}`,
        ]) {
          const {stderr, stdout} = await homelab.run(`autopilot ${line}${from} --json`)
          expect(stdout, line).to.contain(order)
          const notes = stderr.match(/using the copy in usb/g) ?? []
          if (loss === 'removed') expect(notes, line).to.have.length(from === '' ? 1 : 0)
        }

        expect(fs.readFileSync(at(`out${from.length}/order.txt`), 'utf8') === ORDER).to.equal(true)
      }

      const listed: {id: string; state: string}[] = await json('backup list')
      expect(listed.find(({id}) => id === first)!.state).to.equal(loss === 'removed' ? 'unverified' : 'damaged')
      expect((await homelab.run('autopilot backup verify', {exitCode: 'any'})).exitCode).not.to.equal(0)
    })
  }

  it('an ID still names its backup after an empty disk was adopted, and the loss was acknowledged', async () => {
    const {first} = await writeHistory('files')
    remove()
    fs.mkdirSync(at('main'))
    await homelab.run('autopilot backup adopt --yes')
    await json('backup run')
    for (const {id} of (await json('status shop')).findings ?? []) await json(`ack ${id} --yes`)

    await homelab.run(`autopilot restore shop --backup ${first} --yes`)
    expect(fs.readFileSync(at('shop/order.txt'), 'utf8') === ORDER).to.equal(true)
  })

  it("a copy's ID names the original once the copy is gone", async () => {
    await writeHistory('files')
    const {id} = (await json('backup list')).at(-1)
    fs.rmSync(at('usb'), {recursive: true})
    expect((await homelab.run(`autopilot backup files shop --backup ${id}`)).stdout).to.contain('order.txt')
  })
})
