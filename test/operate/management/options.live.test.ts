/** The management server's options and startup errors. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Membership } from '../../../src/cluster/membership.js'
import { type ManagementServer, serveManagement } from '../../../src/operate/management/index.js'
import { resolveManagementOptions } from '../../../src/operate/management/options.js'
import { Nodes } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'

// The package then brings JavaScript instead of its binary, as it does on a Node.js that it has none for.
process.env['UWS_USE_FALLBACK'] = '1'

const nodes = new Nodes('memory')
let cluster: Membership
let server: ManagementServer

beforeAll(async () => {
  cluster = await nodes.join()
})

afterAll(() => nodes.end())

test('the default is read-only on loopback', () => {
  expect(resolveManagementOptions({})).toMatchObject({
    listen: { host: '127.0.0.1', port: 7626 },
    tokens: [],
    host: 'auto',
  })
})

const token = 'a'.repeat(16)

test.each([
  [{ token: 'a'.repeat(15) }, 'management.token'],
  [{ token: `${token} ` }, 'management.token'],
  [{ token: `${token}é` }, 'management.token'],
  [{ token: [] }, 'management.token'],
  [{ token: Array(5).fill(token) }, 'management.token'],
  [{ host: 'express' }, 'management.host'],
  [{ registry: {} }, 'management.registry'],
  [{ tokens: token }, 'management.tokens'],
])('%j is refused by its name', (options, path) => {
  expect(() => resolveManagementOptions(options, 'management.')).toThrow(
    expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION', path }),
  )
})

test('a token is never shown', () => {
  const secret = 'too short'
  expect(() => resolveManagementOptions({ token: secret })).toThrow(/^(?!.*too short)/)
  expect(() => resolveManagementOptions({ token: [secret] })).toThrow(/^(?!.*too short)/)
})

test('without uWebSockets.js, the default works and uws fails', async () => {
  server = await serveManagement(cluster, { listen: '127.0.0.1:0' })
  expect(server.host).toBe('http')
  await expect(serveManagement(cluster, { listen: '127.0.0.1:0', host: 'uws' })).rejects.toMatchObject({
    code: 'ERR_SKEIN_MANAGEMENT',
    message: expect.stringContaining('install'),
  })
})

test('a port in use is reported with the remedy; the server closes with the node', async () => {
  const listen = `127.0.0.1:${server.port}`
  await expect(serveManagement(cluster, { listen })).rejects.toMatchObject({
    code: 'ERR_SKEIN_MANAGEMENT',
    message: expect.stringContaining(listen),
  })
  await cluster.close()
  let isServed = true
  await waitFor(() => {
    fetch(`${server.url}/health/alive`).catch(() => {
      isServed = false
    })
    return !isServed
  })
  await server.close()
})
