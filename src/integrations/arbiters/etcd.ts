/** An arbiter that stores its value in an etcd key. */
import type { Arbiter } from '../../cluster/lease/arbiter.js'
import type { Lease } from '../../cluster/lease/lease.js'
import { EtcdClient } from './etcd-client.js'
import { type EtcdLeaseOptions, readEtcdOptions } from './etcd-options.js'
import { leaseOn } from './lease.js'
import { arbiterErrors, conflict, valueBytes } from './requests.js'

/**
 * An arbiter and lease on etcd 3.4 or later. It creates its keys on first use. Every renewal adds a revision,
 * so enable etcd's automatic compaction. Failures reject with `ERR_SKEIN_ARBITER`.
 *
 * ```ts
 * const arbiter = etcdLease({ endpoints: ['http://127.0.0.1:2379'], key: '/skein/orders' })
 * await joinCluster({ ...options, arbiter })
 * ```
 */
export function etcdLease(options: EtcdLeaseOptions): Arbiter & Lease {
  const settings = readEtcdOptions(options)
  const client = new EtcdClient(settings)
  return {
    ...etcdKey(client, settings.key),
    ...leaseOn(etcdKey(client, `${settings.key}.downing`), settings.ttlMs),
  }
}

function etcdKey(client: EtcdClient, name: string): Arbiter {
  const description = `etcd key ${name}`
  const errors = arbiterErrors(description)
  const key = Buffer.from(name).toString('base64')
  // Both are linearizable. After an election, etcd 3.4 can block all range requests for 7 s. A transaction
  // that contains another one goes through the Raft log instead, and creates no revision.
  const reads = [
    { path: 'kv/range', body: { key } },
    { path: 'kv/txn', body: { success: [{ request_range: { key } }, { request_txn: {} }] } },
  ]
  return {
    description,
    async read(signal) {
      const { value: reply } = await client.call(reads, errors, signal)
      const entry = (reply.responses?.[0]?.response_range ?? reply).kvs?.[0]
      if (entry === undefined) return undefined
      const { value = '', mod_revision: revision } = entry ?? {}
      if (typeof value !== 'string' || typeof revision !== 'string')
        throw errors.failed('malformed', 'the response is not an etcd key-value pair. Check `endpoints`')
      return { value: Buffer.from(value, 'base64').toString(), revision }
    },
    async compareAndSwap(revision, value, signal) {
      const transaction = {
        // An absent key has revision 0.
        compare: [{ key, target: 'MOD', result: 'EQUAL', mod_revision: revision ?? '0' }],
        success: [{ request_put: { key, value: valueBytes(value, errors).toString('base64') } }],
      }
      const { value: reply, mayBeRepeated } = await client.call(
        [{ path: 'kv/txn', body: transaction }],
        errors,
        signal,
      )
      return reply.succeeded === true ? reply.header.revision : conflict(mayBeRepeated, errors)
    },
  }
}
