import type {SeedRequest} from './seed.js'
import {accountsOf} from './user-data-accounts.js'
import {setsHostname} from './user-data-merge.js'
import {COMPUTED_BY_GUEST} from './user-data-settings.js'
import type {UserData} from './user-data.js'

/** A `write_files` entry, a redirection or a common command that changes /etc/hosts. */
const EDITS_HOSTS = /^(?!\s*#).*(?:(?:path["']?:|>)[ "']*|\b(?:sed|tee|cp|mv)\b.*[ "'])\/etc\/hosts(?![\w.])/m

/** Warnings about the settings of `--user-data` that cannot last, or that prevent a login. They never quote the file. */
export function userDataWarnings({isTemplate, userData}: SeedRequest): string[] {
  if (userData === undefined || userData.format === 'other') return []

  const warnings = [...accountWarnings(userData), ...rebootWarnings(userData)]
  if (isTemplate && setsHostname(userData.settings())) {
    warnings.push('the hostname applies only to the build, because each clone gets the name of its VM')
  }

  return warnings.map((warning) => `--user-data: ${warning}`)
}

function accountWarnings({loginUser, settings}: UserData): string[] {
  const accounts = accountsOf(settings())
  if (accounts === undefined) {
    return [
      'only the VM can tell which users the file defines. If it has its own, give them SSH keys there, and name one ' +
        'with --user. In a clone, or after a change of the cloud-init settings, that user gets sudo without a password',
    ]
  }

  if (accounts.hasDefault || loginUser !== undefined) return []
  return ['"users" has no account that can log in. For "vm ssh", add one, or use --user NAME']
}

function rebootWarnings(file: UserData): string[] {
  const {bootcmd, fqdn, hostname, manage_etc_hosts: managesHosts = true} = file.settings()
  const text = file.text.reveal()
  const hostsChanges = [
    ...(fqdn ? ['fqdn'] : []),
    ...(typeof hostname === 'string' && hostname.includes('.') ? ['the domain in hostname'] : []),
    ...(managesHosts === true || managesHosts === 'template' ? [] : ['manage_etc_hosts']),
    ...(EDITS_HOSTS.test(text) ? ['changes to /etc/hosts'] : []),
  ]
  const warnings: string[] = []
  if (hostsChanges.length > 0) {
    warnings.push(
      `${hostsChanges.join(' and ')} will not last, because Proxmox VE has cloud-init rewrite /etc/hosts at every ` +
        'reboot. Set the domain with --search, and add entries to /etc/cloud/templates/hosts.*.tmpl',
    )
  }

  if (bootcmd === COMPUTED_BY_GUEST || /^#cloud-boothook/m.test(text)) {
    warnings.push(
      'a boothook, or a bootcmd that uses Jinja or merge rules, does not run after a reboot. ' +
        'Write a script to /var/lib/cloud/scripts/per-boot/ instead',
    )
  }

  if (/^#include/i.test(text)) warnings.push('a hostname or bootcmd in an included file lasts only until a reboot')
  return warnings
}
