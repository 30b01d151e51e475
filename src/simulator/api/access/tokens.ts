import {randomUUID} from 'node:crypto'
import {sha256} from '../../access/secrets.js'
import {existingUser, removeAcl, savedText} from '../../access/users.js'
import {withClusterLock} from '../../config/cluster-lock.js'
import type {Call, Routes} from '../../kernel/call.js'
import {die, paramError, type Json} from '../../kernel/pve-error.js'
import type {TokenRecord} from '../../kernel/state.js'
import {checkTokenPolicy, defaultExpiry} from './token-policy.js'

const LOCK = 'file-user_cfg'

export const accessTokensRoutes: Routes = {
  'GET /access/users/{userid}/token'(call) {
    const {userid} = existingUser(call.world, call.required('userid'))
    return [...call.world.store.of('tokens').values()]
      .filter((token) => token.userid === userid)
      .map((token) => ({tokenid: token.tokenid, ...info(token)}))
  },

  'GET /access/users/{userid}/token/{tokenid}': (call) => info(existingToken(call)),

  /** Returns the secret, which cannot be read again later. Parameters are returned with the type that the client sent. */
  'POST /access/users/{userid}/token/{tokenid}'(call) {
    const {world} = call
    const {userid} = existingUser(world, call.required('userid'))
    const tokenid = call.required('tokenid')
    const id = `${userid}!${tokenid}`
    if (world.store.of('tokens').has(id)) paramError({tokenid: 'Token already exists.'})

    const value = randomUUID()
    const comment = savedText(call.text('comment'))
    const privsep = call.flag('privsep') ?? true
    const expire = call.number('expire') ?? defaultExpiry(call)
    const add = (): Json => {
      checkTokenPolicy(call, {expire, privsep})
      world.store.of('tokens').put(id, {
        userid,
        tokenid,
        secretHash: sha256(value),
        privsep,
        expire,
        ...(comment !== undefined && {comment}),
      })
      return {info: {privsep: 1, ...(expire !== 0 && {expire}), ...echo(call)}, value, 'full-tokenid': id}
    }

    return withClusterLock(call, LOCK, add, 'generating token failed')
  },

  'PUT /access/users/{userid}/token/{tokenid}'(call) {
    const token = existingToken(call)
    const id = `${token.userid}!${token.tokenid}`
    return withClusterLock(call, LOCK, () => update(call, id), 'updating token info failed')
  },

  'DELETE /access/users/{userid}/token/{tokenid}'(call) {
    const {userid, tokenid} = existingToken(call)
    const id = `${userid}!${tokenid}`
    return withClusterLock(call, LOCK, () => remove(call, id), 'deleting token failed')
  },
}

function update(call: Call, id: string): Json {
  const privsep = call.flag('privsep')
  const expire = call.number('expire')
  const comment = savedText(call.text('comment'))
  const removed = call.list('delete')
  for (const key of removed) if (key !== 'comment') paramError({delete: `unknown option '${key}'`})

  // 9.1 and later: a new secret for the same token
  const value = call.flag('regenerate') ? randomUUID() : undefined
  const changes = {
    ...(privsep !== undefined && {privsep}),
    ...(expire !== undefined && {expire}),
    // An empty comment is ignored. One of spaces is saved, and is gone when user.cfg is read again.
    ...((call.text('comment') ?? '') !== '' && {comment}),
    ...(removed.includes('comment') && {comment: undefined}),
    ...(value !== undefined && {secretHash: sha256(value)}),
  }
  const before = existingToken(call)
  checkTokenPolicy(call, {...before, ...changes}, before)
  const record = call.world.store.of('tokens').update(id, changes)
  return {...info(record), ...echo(call), ...(value !== undefined && {value, 'full-tokenid': id})}
}

function remove({world}: Call, id: string): null {
  world.store.of('tokens').delete(id)
  removeAcl(world, ({type, ugid}) => type === 'token' && ugid === id)
  return null
}

function existingToken(call: Call): TokenRecord {
  const userid = call.required('userid')
  const tokenid = call.required('tokenid')
  existingUser(call.world, userid)
  return (
    call.world.store.of('tokens').get(`${userid}!${tokenid}`) ?? die(`no such token '${tokenid}' for user '${userid}'`)
  )
}

function info({privsep, expire, comment}: TokenRecord): {[key: string]: Json} {
  return {privsep: privsep ? 1 : 0, expire, ...(comment !== undefined && {comment})}
}

function echo(call: Call): {[key: string]: Json} {
  return Object.fromEntries(
    ['privsep', 'expire', 'comment'].flatMap((key) => {
      const value = call.raw[key]
      return value === undefined || value === null || value === '' ? [] : [[key, value as Json]]
    }),
  )
}
