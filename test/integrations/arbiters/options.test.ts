/** Validation of the arbiters' options. No request is sent. */
import { expect, test } from 'vitest'
import { etcdLease, kubernetesLease } from '../../../src/integrations/arbiters/index.js'

test.each([
  [{ endpoints: [] }, 'endpoints'],
  [{ endpoints: ['localhost:2379'] }, 'endpoints[0]'],
  [{ endpoints: ['https://user:hunter2@localhost'] }, 'endpoints[0]'],
  [{ endpoints: ['http://localhost'], tls: {} }, 'endpoints'],
  [{ key: '' }, 'key'],
  [{ password: 'hunter2' }, 'username'],
  [{ username: 'orders' }, 'password'],
  [{ tls: { ca: 'ca.pem' } }, 'tls.ca'],
  [{ tls: { key: '-----BEGIN hunter2' } }, 'tls'],
  [{ tls: { cert: '-----BEGIN x', key: '-----BEGIN hunter2' } }, 'tls'],
  [{ ttlMs: 4001 }, 'ttlMs'],
])('etcdLease rejects %j without quoting a secret', (options, path) => {
  expect(() => etcdLease({ endpoints: ['https://localhost'], key: 'orders', ...options })).toThrow(
    expect.objectContaining({ path, message: expect.not.stringContaining('hunter2') }),
  )
})

test.each([undefined, 'a/b', 'orders.downing'])('kubernetesLease rejects the name %s', (name) => {
  expect(() => kubernetesLease({ name: name! })).toThrow(expect.objectContaining({ path: 'name' }))
})
