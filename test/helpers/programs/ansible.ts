import {execFile} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import type {Simulator} from '../../../src/simulator/start-simulator.js'

const PLAYBOOK = fileURLToPath(new URL('../../fixtures/ansible-guests.yaml', import.meta.url))
/** Filled by scripts/test/install-programs.mjs. */
const COLLECTIONS = fileURLToPath(new URL('../../../node_modules/.cache/ansible', import.meta.url))

/** The guests that `buildWithAnsible` creates. */
export const ANSIBLE_GUESTS = {vm: 400, clone: 401, container: 402} as const

/** Runs a program of Debian's Ansible without this machine's settings. Rejects with its output if it fails. */
export async function runAnsible(
  program: 'ansible-inventory' | 'ansible-playbook',
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<{stdout: string; stderr: string}> {
  const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-ansible-'))
  const settings = {
    PATH: process.env['PATH'],
    HOME: home,
    LC_ALL: 'C.UTF-8',
    ANSIBLE_COLLECTIONS_PATH: COLLECTIONS,
    ANSIBLE_COLLECTIONS_SCAN_SYS_PATH: '0',
    ANSIBLE_INVENTORY_UNPARSED_FAILED: '1',
    ANSIBLE_PIPELINING: '1',
    ANSIBLE_PYTHON_INTERPRETER: '/usr/bin/python3',
  }
  try {
    return await new Promise((resolve, reject) => {
      execFile(program, args, {cwd: home, env: {...settings, ...env}}, (error, stdout, stderr) =>
        error === null ? resolve({stdout, stderr}) : reject(new Error(`${program} failed:\n${stdout}\n${stderr}`)),
      )
    })
  } finally {
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  }
}

/** Adds a VM, a cloud-init clone and a container to a `demo` cluster with the Proxmox modules of community.general. */
export async function buildWithAnsible({tokenId, tokenSecret, url}: Simulator): Promise<void> {
  const [user = '', token = ''] = tokenId.split('!')
  await runAnsible('ansible-playbook', ['--inventory', 'localhost,', PLAYBOOK], {
    PROXMOX_HOST: new URL(url).host,
    PROXMOX_USER: user,
    PROXMOX_TOKEN_ID: token,
    PROXMOX_TOKEN_SECRET: tokenSecret,
  })
}
