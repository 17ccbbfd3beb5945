/** Tests the options that control which nodes come up, and when. */
import { afterEach, describe, expect, it } from 'vitest'
import { manual } from '../../src/membership/downing/strategies/manual.js'
import { testCluster } from '../support/test-cluster.js'
import { waitFor } from '../support/wait.js'
import { DetectionWorld } from './detection/world.js'
import { eventTypes, Nodes, nodeIds, recordingLogger, statuses } from './support.js'

let nodes: Nodes

afterEach(async () => {
  await nodes?.end()
})

it('minMembers: without an explicit joinTimeoutMs, all joins wait until enough nodes are present', async () => {
  const world = new DetectionWorld()
  const [first, ...others] = [1, 2, 3].map((host) => `10.0.0.${host}:7355`)
  const options = { minMembers: 3, seeds: [first!] }
  const join = (listen: string) => world.join({ listen, ...options })
  const early = [join(first!), join(others[0]!)]
  await world.run(60_000)
  expect(world.nodes).toEqual([])
  const late = join(others[1]!)
  await world.run(10_000)
  for (const { state } of await Promise.all([...early, late])) expect(statuses(state)).toBe('up,up,up')
  await world.end()
})

it('a restarted node reports that its predecessor cannot be removed, and does not advise founding a cluster', async () => {
  await using test = await testCluster(5, { downing: manual() })
  const [a, , , d, e] = test.nodes
  test.pause(e)
  await expect(test.restart(d, { joinTimeoutMs: 10_000 })).rejects.toMatchObject({
    code: 'ERR_SKEIN_JOIN_TIMEOUT',
    message: expect.stringMatching(/10000 ms\. A member has answered: another node .* is not removed yet/),
  })
  test.resume(e)
  await test.restart(d)
  expect(statuses(a.state)).toBe('up,up,up,up,up')
})

it('minMembers: a node logs what it waits for, and fails after an explicit joinTimeoutMs', async () => {
  const world = new DetectionWorld()
  const { lines, logger } = recordingLogger()
  const options = { minMembers: 3, minMembersByRole: { db: 1 }, seeds: ['10.0.0.1:7355'] }
  const first = world.join({ listen: '10.0.0.1:7355', ...options })
  const second = world
    .join({ listen: '10.0.0.2:7355', ...options, joinTimeoutMs: 15_000, logger })
    .catch((e) => e)
  await world.run(20_000)
  const waits = 'there are 2, waiting for 1 more, 1 more of role db. Start them'
  expect(lines.filter(({ message }) => message.includes(waits)).map(({ level }) => level)).toEqual([
    'warn',
    'warn',
  ])
  expect(await second).toMatchObject({
    code: 'ERR_SKEIN_JOIN_TIMEOUT',
    message: expect.stringContaining(waits),
  })
  // A node that abandoned its join does not block the others.
  const others = [2, 3].map((host) =>
    world.join({ listen: `10.0.0.${host}:7355`, roles: ['db'], ...options }),
  )
  await world.run(10_000)
  for (const { state } of await Promise.all([first, ...others])) expect(statuses(state)).toBe('up,up,up')
  await world.end()
})

describe('the shared configuration', () => {
  it('a joining node with a different one is refused, and the error shows the difference', async () => {
    nodes = new Nodes('memory')
    const first = await nodes.join({ nodeId: 'n1', compatibility: { 'orders.schema': '4' } })
    const join = (options: object) =>
      nodes.join({ nodeId: 'n2', ...options }, [first]).catch((reason) => reason)
    for (const [options, difference] of [
      [
        { compatibility: { 'orders.schema': '5' } },
        /here compatibility.orders.schema=5; there compatibility.orders.schema=4/,
      ],
      [{}, /there compatibility.orders.schema=4/],
      [
        { compatibility: { 'orders.schema': '4' }, observersMax: 7 },
        /here observersMax=7; there observersMax=10/,
      ],
      [
        { compatibility: { 'orders.schema': '4' }, aggregation: 'any' },
        /aggregation=any.*aggregation=quorum/,
      ],
    ] as const) {
      const error = await join(options)
      expect(error).toMatchObject({ code: 'ERR_SKEIN_JOIN_REFUSED', retryable: false })
      expect(error.message).toMatch(difference)
    }
    expect(statuses(first.state)).toBe('up')
    await nodes.join({ nodeId: 'n2', compatibility: { 'orders.schema': '4' } }, [first])
  })

  it('does not include secrets', async () => {
    nodes = new Nodes('memory')
    const secret = ['a secret of the old times', 'a secret of new times']
    const first = await nodes.join({ nodeId: 'n1', secret })
    await nodes.join({ nodeId: 'n2', secret: secret[1] }, [first])
    await waitFor(() => nodeIds(first.state) === 'n1,n2')
  })

  it('may differ with compatibilityCheck: warn', async () => {
    nodes = new Nodes('memory')
    const first = await nodes.join({ nodeId: 'n1' })
    const second = await nodes.join(
      { nodeId: 'n2', downing: manual(), observersMax: 7, compatibilityCheck: 'warn' },
      [first],
    )
    expect(second.counters()['events.configurationDiffers']).toBe(1)
    await waitFor(() => statuses(first.state) === 'up,up')
  })
})

it('weaklyUpAfterMs: a joining member may work while another is unreachable', async () => {
  nodes = new Nodes('memory')
  const [a, b, c] = await nodes.form(3, { downing: manual(), weaklyUpAfterMs: 300 })
  await c?.close()
  await waitFor(() => a?.state.unreachable.length === 1)
  const seen = eventTypes(b!)
  const newcomer = await nodes.join({ nodeId: 'n4', downing: manual(), weaklyUpAfterMs: 300 }, [a!])
  expect(newcomer.self.status).toBe('weaklyUp')
  a?.down('n3')
  await waitFor(() => newcomer.self.status === 'up')
  await waitFor(() => seen.filter((type) => type === 'memberWeaklyUp' || type === 'memberUp').length === 2)
})

it('the wait for appVersion can be aborted, and an invalid version is rejected', async () => {
  nodes = new Nodes('memory')
  const abort = new AbortController()
  const waiting = nodes
    .join({ appVersion: new Promise<string>(() => {}), signal: abort.signal })
    .catch((reason) => reason)
  abort.abort()
  expect(await waiting).toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
  const late = nodes.join({ appVersion: new Promise<string>(() => {}), signal: abort.signal })
  await expect(late).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
  for (const appVersion of [Promise.resolve(5 as unknown as string), 'v'.repeat(65)])
    await expect(nodes.join({ appVersion })).rejects.toMatchObject({
      code: 'ERR_SKEIN_INVALID_OPTION',
      path: 'appVersion',
    })
  await expect(nodes.join({ appVersion: Promise.reject(new Error('no file')) })).rejects.toThrowError(
    'no file',
  )
})
