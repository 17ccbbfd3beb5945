/** Both HTTP servers withstand the invalid input of `npm run bench -- management`, with fewer requests. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Membership } from '../../../src/cluster/membership.js'
import type { ManagementServer } from '../../../src/operate/management/server.js'
import { Nodes } from '../../cluster/support.js'
import { requester, type Served, Servers, TOKEN } from './support.js'

const ATTACKER = fileURLToPath(new URL('../../../bench/operate/management/attack.mjs', import.meta.url))

export function describeHostile(host: Served): void {
  const nodes = new Nodes('memory')
  const servers = new Servers(host)
  let cluster: Membership
  let server: ManagementServer
  const ask = requester(() => server)

  beforeAll(async () => {
    cluster = await nodes.join({ nodeId: 'served' })
    server = await servers.open(cluster)
  })

  afterAll(async () => {
    await servers.end()
    await nodes.end()
  })

  // Some of these requests lack only the token, which a control socket does not need.
  test.skipIf(host === 'socket')('malformed requests are refused or closed, each by itself', async () => {
    const setting = JSON.stringify({ port: server.port, count: 90, huge: 3 })
    const attacker = fork(ATTACKER, [setting], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
    await once(attacker, 'message')
    const [{ outcomes }] = (await once(attacker, 'message')) as [{ outcomes: Record<string, object> }]
    attacker.disconnect()
    expect(Object.keys(outcomes).length).toBeGreaterThan(30)
    for (const [kind, outcome] of Object.entries(outcomes))
      for (const how of Object.keys(outcome))
        expect(`${kind}: ${how}`).toMatch(/: (101|closed|silence|[45]\d\d)$/)
    expect(await ask('/cluster/members')).toMatchObject({
      status: 200,
      body: { members: [{ status: 'up' }] },
    })
  })

  test('the URL length is limited', async () => {
    server = await servers.open(cluster, { limits: { urlBytesMax: 100 } })
    const path = (bytes: number) => `/cluster/members?${'a'.repeat(bytes - '/cluster/members'.length)}`
    expect(await ask(path(100))).toMatchObject({ status: 200 })
    expect(await ask(path(101))).toMatchObject({ status: 414, body: { error: { code: 'tooLong' } } })
  })

  test('the body size is limited', async () => {
    server = await servers.open(cluster, { limits: { bodyBytesMax: 100 } })
    const post = (bytes: number) =>
      ask('/cluster/down', {
        method: 'POST',
        headers: { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' },
        body: '{"node":"nobody"}'.padEnd(bytes),
      })
    expect(await post(100)).toMatchObject({ status: 404 })
    expect(await post(101)).toMatchObject({ status: 413, body: { error: { code: 'tooLong' } } })
  })

  test('each address is rate limited, except for health checks', async () => {
    server = await servers.open(cluster, { limits: { requestsPerSecondMax: 10 } })
    let refused: Awaited<ReturnType<typeof ask>> | undefined
    // A second may end in the middle of a turn.
    for (let turn = 0; turn < 5 && refused === undefined; turn++) {
      const answers = await Promise.all(Array.from({ length: 11 }, () => ask('/cluster/members')))
      refused = answers.find(({ status }) => status !== 200)
    }
    expect(refused).toMatchObject({ status: 429, headers: { 'retry-after': '1' } })
    expect(await ask('/health/ready')).toMatchObject({ status: 200 })
  })
}
