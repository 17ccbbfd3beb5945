/** A listener beyond loopback needs credentials, or the statement that its network is trusted. */
import { describe, expect, it, onTestFinished } from 'vitest'
import {
  connectCluster,
  createTransport,
  describeOptions,
  type JoinOptions,
  joinCluster,
} from '../../src/node/index.js'
import { isBeyondLoopback } from '../../src/transport/open-listener.js'
import { Authority } from '../transport/tls-certificates.js'

const SECRET = '6f1c0d2a9b8e47c3a5d4e3f2a1b0c9d8'
const TLS = new Authority('ours').issue({ hosts: ['127.0.0.1'] })

type Credentials = Pick<JoinOptions, 'secret' | 'tls'>

const at = (listen: string) => ({ name: 'shop', listen, advertise: '127.0.0.1:0' })
const STARTS = {
  member: (listen: string, more?: Credentials) => joinCluster({ ...at(listen), ...more }),
  transport: (listen: string, more?: Credentials) => createTransport({ ...at(listen), ...more }),
  async client(listen: string, more?: Credentials) {
    const member = await joinCluster({ ...at('127.0.0.1:0'), ...more })
    onTestFinished(() => member.close())
    return connectCluster({ ...at(listen), contacts: [member.self.address], ...more })
  },
}

// `0x0` and `0x7f000001` are names that resolve without DNS.
describe.each(Object.entries(STARTS))('a %s', (_, start) => {
  it.each(['0.0.0.0:0', '[::]:0', '0x0:0'])('refuses %s, and says how to go on', async (listen) => {
    await expect(start(listen, { secret: undefined })).rejects.toMatchObject({
      code: 'ERR_SKEIN_INVALID_OPTION',
      path: 'secret',
      message: expect.stringMatching(/openssl rand -hex 32.*secret: false.*--no-secret/),
    })
  })

  it.each<[string, string, Credentials]>([
    ['nothing', '0x7f000001:0', {}],
    ['a secret', '0.0.0.0:0', { secret: SECRET }],
    ['a trusted network', '0.0.0.0:0', { secret: false }],
    ['tls', '0.0.0.0:0', { tls: TLS }],
  ])('starts with %s on %s', async (_, listen, more) => {
    await expect((await start(listen, more)).close()).resolves.toBeUndefined()
  })
})

it.each([
  ...['127.0.0.1', '127.8.9.10', '::1', '0:0:0:0:0:0:0:1', '::ffff:127.0.0.1'].map(
    (host) => [host, false] as const,
  ),
  ...['10.0.0.5', '::', '::ffff:0.0.0.0', '::ffff:10.0.0.5', 'fe80::1%lo'].map(
    (host) => [host, true] as const,
  ),
])('%s is beyond loopback: %s', async (host, isBeyond) => {
  expect(await isBeyondLoopback(host)).toBe(isBeyond)
})

it.each([
  ...['', ' '.repeat(16), [], [undefined, false], null, true, 'false'].map((secret) => ({ secret })),
  ...['', false].map((nodeSecret) => ({ nodeId: 'a', nodeSecret })),
  ...[{}, { cert: '', key: '', ca: '' }, { ...TLS, ca: [] }].map((tls) => ({ tls })),
])('an empty credential is an error: %#', (options) => {
  expect(() => describeOptions({ ...at('127.0.0.1:0'), ...(options as object) })).toThrow(
    expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' }),
  )
})
