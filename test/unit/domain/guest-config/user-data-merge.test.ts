import {expect} from 'chai'
import {parse} from 'yaml'
import {withLoginUser} from '../../../../src/domain/guest-config/user-data-accounts.js'
import {mergeUserData} from '../../../../src/domain/guest-config/user-data-merge.js'
import {userDataWarnings} from '../../../../src/domain/guest-config/user-data-warnings.js'
import {parseUserData, redactUserData} from '../../../../src/domain/guest-config/user-data.js'
import {expectOk} from '../../../helpers/result.js'

const KEY = 'ssh-ed25519 AAAA me'
const config = (body: string) => `#cloud-config\n${body}\n`
const jinja = (body: string) => `## template: jinja\n${config(body)}`
const mime = (body: string) =>
  'Content-Type: multipart/mixed; boundary="b"\nMIME-Version: 1.0\n\n--b\nContent-Type: text/cloud-config\n' +
  `Content-Transfer-Encoding: base64\n\n${btoa(config(body))}\n--b--\n`

const proxmoxData = (user = 'ubuntu') => `#cloud-config
hostname: web
manage_etc_hosts: true
fqdn: web.lan
user: ${user}
password: $5$hash
ssh_authorized_keys:
  - ${KEY}
users:
  - default
`

async function merge(text: string, {isTemplate = false, user}: {isTemplate?: boolean; user?: string} = {}) {
  const file = expectOk((await parseUserData(text, 'setup.yaml')).andThen((read) => withLoginUser(read, user)))
  const merged = mergeUserData(file, proxmoxData(file.loginUser), isTemplate)
  const generated = parse(merged.generated)
  const files: {content: string}[] = generated.write_files ?? []
  return {
    file,
    generated,
    overrides: parse(merged.overrides ?? ''),
    meta: parse(merged.meta),
    lasting: parse(files.map(({content}) => content).join('')),
    warnings: userDataWarnings({userData: file, isTemplate, installsAgent: true}).join('\n'),
  }
}

describe('merging user data with the data of Proxmox VE', () => {
  for (const [text, user] of [
    [config('users: [{name: ops}, ann]'), 'ops'],
    [config('users: ops, ann'), 'ops'],
    [config('users: {ann: false, ops: {shell: /bin/sh}}'), 'ops'],
    [config('users: [root, {name: app, system: true}, {name: ftp, shell: /sbin/nologin}, ops]'), 'ops'],
    [config('users: [{name: ops, system: true, ssh_authorized_keys: [own]}]'), 'ops'],
    [config('users: [default, ann, ops]\nruncmd: [echo AllowUsers ops >> /etc/ssh/sshd_config]'), 'ops'],
    [config('user:\n  name: ops'), 'ops'],
    [jinja('users: [ops]\n{% if a %}\nhostname: {{ b }}\n{% endif %}'), 'ops'],
    [mime('users: [ops]'), 'ops'],
    [config('system_info: {default_user: {name: ops}}'), 'ops'],
    [config('system_info: {default_user: {name: ops}}\nuser: {shell: /bin/sh}'), 'ops'],
    [config('system_info: {default_user: {name: ann}}\nuser: ops'), 'ops'],
    [config('system_info: {default_user: {name: ann}}\nusers: [ops]'), 'ops'],
    [config('users: [default, ops]'), undefined],
    [jinja('{% if a %}\nusers: [ops]\n{% endif %}'), undefined],
  ] as const) {
    it(`logs in as ${user ?? 'the default user'} with ${JSON.stringify(text)}`, async () => {
      expect((await merge(text)).file.loginUser).to.equal(user)
    })
  }

  for (const text of [config('users: [ops]'), config('users: [ubuntu]'), config('users: []'), '#include\nhttp://a/b']) {
    it(`adds no default account to ${JSON.stringify(text)}`, async () => {
      expect((await merge(text)).generated).not.to.have.any.keys('user', 'users')
    })
  }

  it("gives the VM's key and password only to the login user", async () => {
    const {overrides} = await merge(config('users: [{name: ops, ssh-authorized-keys: [own]}, ann]'))
    const ops = {name: 'ops', ssh_authorized_keys: ['own', KEY], hashed_passwd: '$5$hash', lock_passwd: false}
    expect(overrides.users).to.deep.equal([ops, {name: 'ann'}])
  })

  it('adds the account of --user if the file lacks it', async () => {
    expect((await merge(config('users: [ann]'), {user: 'ops'})).generated.user).to.equal('ops')
  })

  it("keeps the user's rights for a new instance ID, without storing the password", async () => {
    const {lasting} = await merge(config('users: [{name: ops, lock_passwd: no, passwd: secret}]'))
    const rights = {name: 'ops', sudo: null, doas: [], groups: [], lock_passwd: false}
    expect(lasting.system_info.default_user).to.deep.equal(rights)
  })

  it('lets an entry with the name of the default user win over "default"', async () => {
    const {overrides} = await merge(config('users: [default, {name: ubuntu, sudo: null}]'))
    expect(overrides.user).to.deep.equal({name: 'ubuntu', sudo: null})
  })

  it("turns an empty ssh_authorized_keys into a list, which the VM's key can join", async () => {
    expect((await merge(config('ssh_authorized_keys:'))).overrides).to.deep.equal({ssh_authorized_keys: []})
  })

  it('keeps the host name and bootcmd for later boots', async () => {
    const {generated, lasting, meta} = await merge(config('hostname: shop\nbootcmd: [[echo, y, 1e3, 2030-01-01]]'))
    expect(lasting).to.deep.equal({preserve_hostname: true, bootcmd: [['echo', 'y', '1e3', '2030-01-01']]})
    expect([generated.fqdn, meta['local-hostname']]).to.deep.equal(['shop.lan', 'shop'])
  })

  it('lets the clones of a template have their own host names', async () => {
    const {lasting, warnings} = await merge(config('hostname: shop'), {isTemplate: true})
    expect(lasting).to.equal(null)
    expect(warnings).to.contain('only to the build')
  })

  it("gives Jinja the VM's name", async () => {
    expect((await merge(jinja('hostname: {{ v1.local_hostname }}-a'))).meta).to.deep.equal({'local-hostname': 'web'})
  })

  it('masks the values of encoded MIME parts', async () => {
    const {file} = await merge(mime('runcmd: [tskey-123]'))
    expect(redactUserData('cannot run tskey-123', file)).not.to.contain('tskey')
  })

  for (const [text, warning] of [
    [config('fqdn: a.example'), /fqdn will not last/],
    [config('hostname: a.example'), /domain in hostname will not last/],
    [jinja('system_info: {{ a }}'), /which users/],
    [config('manage_etc_hosts: false'), /manage_etc_hosts will not last/],
    [config('write_files: [{path: /etc/hosts}]'), /hosts will not last/],
    ['#!/bin/sh\necho a | tee -a /etc/hosts', /hosts will not last/],
    [jinja('bootcmd: [echo {{ a }}]'), /does not run after a reboot/],
    [config('users: []'), /no account/],
    ['#include\nhttp://a/b', /which users/],
    [config('hostname: a\nmanage_etc_hosts: true\nruncmd: [cat /etc/hosts, echo > /etc/hosts.deny]'), /^$/],
  ] as const) {
    it(`gives warnings that match ${String(warning)} for ${JSON.stringify(text)}`, async () => {
      expect((await merge(text)).warnings).to.match(warning)
    })
  }
})
