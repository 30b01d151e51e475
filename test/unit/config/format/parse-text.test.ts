import {expect} from 'chai'
import {parseText} from '../../../../src/config/format/parse-text.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const folders = {file: '/etc/homelab/config.yaml', home: '/home/me'}
const PIN = Array.from({length: 32}, () => 'AB').join(':')

function problems(text: string): string[] {
  return expectErr(parseText(text, folders)).map(
    ({column, line, message, path, remedy}) => `${line}:${column} ${path ?? ''} ${message} | ${remedy}`,
  )
}

describe('the text of a configuration file', () => {
  it('a config file may be empty', () => {
    expect(expectOk(parseText('', folders))).to.deep.equal({contexts: {}, machineClasses: {}})
    expect(parseText('# nothing yet\n', folders).isOk()).to.equal(true)
  })

  it('config values are normalized', () => {
    const text = `
currentContext: lab
contexts:
  lab:
    endpoints: [pve1.lan, "https://pve2.lan:443/"]
    fingerprint: "${PIN.toLowerCase().replaceAll(':', '')}"
    token: {id: "automation@pve!homelab", secretCommand: "pass show 'pve/home lab'"}
    defaults: {cores: 2, memory: 2048, diskSize: "40", bridge: vmbr0, tags: [dev]}
    nodes:
      pve1: {storage: local-lvm, memory: 4GiB}
  ca:
    endpoints: https://10.0.0.1:8006
    caFile: ../ca.pem
    user: root@pam
    passwordFile: ~/secret
machineClasses:
  control-plane: {template: talos-1.9, cores: 4, node: pve2}
`
    const {contexts, currentContext, machineClasses} = expectOk(parseText(text, folders))
    expect(currentContext).to.equal('lab')
    expect(contexts.lab).to.deep.equal({
      name: 'lab',
      file: folders.file,
      endpoints: ['https://pve1.lan:8006', 'https://pve2.lan:443'],
      trust: {kind: 'pin', fingerprint: PIN},
      login: {
        kind: 'token',
        id: 'automation@pve!homelab',
        secret: {kind: 'command', argv: ['pass', 'show', 'pve/home lab']},
      },
      defaults: {cores: 2, memoryBytes: 2 ** 31, diskBytes: 40 * 2 ** 30, bridge: 'vmbr0', tags: ['dev']},
      nodes: {pve1: {storage: 'local-lvm', memoryBytes: 2 ** 32}},
    })
    expect(contexts.ca?.trust).to.deep.equal({kind: 'ca', file: '/etc/ca.pem'})
    expect(contexts.ca?.login).to.deep.equal({
      kind: 'password',
      username: 'root@pam',
      password: {kind: 'file', path: '/home/me/secret'},
    })
    expect(machineClasses['control-plane']).to.deep.equal({cores: 4, template: 'talos-1.9', node: 'pve2'})
  })

  it('parses the SSH settings of nodes', () => {
    const text = `
contexts:
  lab:
    endpoints: https://pve1.lan:8006
    ssh: {user: admin, port: 2222, identityFile: ~/.ssh/lab, hosts: {pve1: pve1.lan, pve2: 2001:db8::2}}
`
    const {contexts} = expectOk(parseText(text, folders))
    expect(contexts.lab?.ssh).to.deep.equal({
      user: 'admin',
      port: 2222,
      identityFile: '/home/me/.ssh/lab',
      hosts: {pve1: 'pve1.lan', pve2: '2001:db8::2'},
    })
    expect(
      problems(`contexts:
  lab:
    endpoints: https://pve1.lan:8006
    ssh: {user: '-oProxyCommand=x', port: 70000, identiyFile: x, hosts: {pve1: '-x', pve2: 'a b'}}
`),
    ).to.deep.equal([
      '4:11 contexts.lab.ssh.user is not valid | use a user name, e.g. root',
      '4:37 contexts.lab.ssh.port is not valid | use a number from 1 to 65535',
      '4:50 contexts.lab.ssh.identiyFile is not a known key | did you mean identityFile?',
      '4:74 contexts.lab.ssh.hosts.pve1 is not valid | use a name or an address, e.g. pve1.lan',
      '4:86 contexts.lab.ssh.hosts.pve2 is not valid | use a name or an address, e.g. pve1.lan',
    ])
  })

  it('parses the load limits of nodes and the VMID ranges', () => {
    const text = `
contexts:
  lab:
    endpoints: https://pve1.lan:8006
    placement: {memoryCeiling: 120}
    defaults: {vmids: 1000-1999}
    nodes: {pve2: {vmids: 2000-2999}}
machineClasses:
  cp: {vmids: 8000-8009}
`
    const {contexts, machineClasses} = expectOk(parseText(text, folders))
    expect(contexts.lab).to.deep.include({
      memoryCeiling: 1.2,
      defaults: {vmids: {first: 1000, last: 1999}},
      nodes: {pve2: {vmids: {first: 2000, last: 2999}}},
    })
    expect(machineClasses.cp).to.deep.equal({vmids: {first: 8000, last: 8009}})
    expect(
      problems(`contexts:
  lab: {endpoints: https://pve1.lan:8006, placement: {memoryCeiling: 0, memoryCeilin: 5}, defaults: {vmids: 900-100}}
`),
    ).to.deep.equal([
      '2:55 contexts.lab.placement.memoryCeiling is less than 1 | use 1 or more',
      '2:73 contexts.lab.placement.memoryCeilin is not a known key | did you mean memoryCeiling?',
      '2:102 contexts.lab.defaults.vmids is not valid | use a range, e.g. 8000-8099',
    ])
  })

  it('reports the position of an unknown code in audit.ignore', () => {
    const text = `contexts:
  lab:
    endpoints: https://pve1.lan:8006
    audit: {ignore: [no-job:db, same-nod]}
`
    expect(problems(text)).to.deep.equal([
      '4:33 contexts.lab.audit.ignore[1] is not a valid CODE or CODE:GUEST | did you mean same-node?',
    ])
    const {contexts} = expectOk(parseText(text.replace('same-nod', 'same-node'), folders))
    expect(contexts.lab?.auditIgnore).to.deep.equal([{code: 'no-job', guest: 'db'}, {code: 'same-node'}])
  })

  it('reports every problem at once, in the order of the file', () => {
    const text = `currentContxt: lab
contexts:
  lab:
    endpoints: [https://pve1.lan:8006, "ftp://x"]
    fingerprnt: "AA"
    caFile: 3
    token: {id: "automation@pve", secretComand: "pass x"}
    defaults: {cores: two, memory: 4GiB, diskSize: big, memry: 3}
    nodes:
      pve1: {storag: local-lvm, cores: 0}
  "bad name":
    user: root
    passwordFile: a
    passwordEnv: b
  x: 7
  y: {endpoints: [], fingerprint: zz, user: a@b, token: {id: a@b!cc}}
machineClasses:
  cp: {template: 1, tags: k8s}
`
    expect(problems(text)).to.deep.equal([
      '1:1 currentContxt is not a known key | did you mean currentContext?',
      '4:40 contexts.lab.endpoints[1] is not a valid URL | use e.g. https://pve1.lan:8006',
      '5:5 contexts.lab.fingerprnt is not a known key | did you mean fingerprint?',
      '6:5 contexts.lab.caFile is not a string | write a string',
      '7:13 contexts.lab.token.id is not a valid token ID | use the form user@realm!name',
      '7:35 contexts.lab.token.secretComand is not a known key | did you mean secretCommand?',
      '8:16 contexts.lab.defaults.cores is not a whole number | write a whole number',
      '8:42 contexts.lab.defaults.diskSize is not valid | use a number (GiB), or a size, e.g. 40GiB',
      '8:57 contexts.lab.defaults.memry is not a known key | did you mean memory?',
      '10:14 contexts.lab.nodes.pve1.storag is not a known key | did you mean storage?',
      '10:33 contexts.lab.nodes.pve1.cores is less than 1 | use 1 or more',
      '11:3 contexts.bad name.endpoints is missing | add it',
      '11:3 contexts.bad name is not a valid context name | use letters, digits, dot, dash and underscore',
      '12:5 contexts.bad name.user is not a valid user | include the realm, e.g. root@pam',
      '14:5 contexts.bad name.passwordEnv cannot be used with passwordFile | keep one of them',
      '15:3 contexts.x is not a map of keys | write a map of keys',
      '16:7 contexts.y.endpoints is empty | fill it or remove it',
      '16:22 contexts.y.fingerprint is not a SHA-256 fingerprint | use 32 hex bytes, AA:BB:…; homelab auth login shows them',
      '16:39 contexts.y.user cannot be used with token | keep one of them',
      '16:50 contexts.y.token has no secret | add one of secret, secretFile, secretEnv, secretCommand',
      '18:8 machineClasses.cp.template is not a string | write a string',
      '18:21 machineClasses.cp.tags is not a list | write a list',
    ])
  })

  it('a syntax error names its position', () => {
    expect(problems('contexts: {a: [\n')[0]).to.match(/^\d+:\d+ {2}is not valid YAML/)
    expect(problems('a: 1\na: 2\n')[0]).to.match(/^2:1 .*unique/)
  })

  it('the top level must be a map', () => {
    expect(problems('- a\n')).to.deep.equal(['1:1  is not a map of keys | write a map of keys'])
  })

  it('refuses excessive YAML aliases', () => {
    const bomb = `a: &a [x,x,x,x,x,x,x,x,x,x]\nb: &b [*a,*a,*a,*a,*a,*a,*a,*a,*a,*a]\nc: &c [*b,*b,*b,*b,*b,*b,*b,*b,*b,*b]\nd: &d [*c,*c,*c,*c,*c,*c,*c,*c,*c,*c]\ne: [*d,*d,*d,*d,*d,*d,*d,*d,*d,*d]\n`
    expect(expectErr(parseText(bomb, folders))[0]?.remedy).to.equal('use fewer aliases')
  })

  it('never shows a secret in a problem', () => {
    const text =
      'contexts: {lab: {endpoints: [a], password: hunter2-secret, token: {id: x, secret: [hunter2-secret], secretEnv: y}}}'
    const shown = JSON.stringify(expectErr(parseText(text, folders)))
    expect(shown).to.include('token.secret').and.not.to.include('hunter2')
  })

  it('an inline secret stays hidden', () => {
    const settings = expectOk(
      parseText('contexts: {lab: {endpoints: [a], token: {id: "a@b!cc", secret: hunter2-secret}}}', folders),
    )
    expect(JSON.stringify(settings)).not.to.include('hunter2')
    const login = settings.contexts.lab?.login
    expect(login?.kind === 'token' && login.secret.kind === 'value' && login.secret.value.reveal()).to.equal(
      'hunter2-secret',
    )
  })
})
