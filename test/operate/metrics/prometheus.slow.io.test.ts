import { Counter, Registry } from 'prom-client'
import { afterEach, describe, expect, it } from 'vitest'
import type { Membership } from '../../../src/cluster/membership.js'
import { METRICS } from '../../../src/operate/metrics/catalogue.js'
import { prometheusName } from '../../../src/operate/metrics/collecting.js'
import { collectCluster } from '../../../src/operate/metrics/prometheus.js'
import { at, Nodes } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'
import { figure, type Sample, scrape } from './scrape.js'

let nodes: Nodes

afterEach(async () => {
  await nodes?.end()
})

/** Scrapes until the condition holds, or `waitFor` times out. */
async function scrapeUntil(registry: Registry, holds: (samples: readonly Sample[]) => boolean) {
  let samples: Sample[] = []
  let scraping = false
  await waitFor(() => {
    if (!scraping) {
      scraping = true
      void scrape(registry).then((found) => {
        samples = found
        scraping = false
      })
    }
    return samples.length > 0 && holds(samples)
  })
  return samples
}

const series = ({ name, labels }: Sample) => `${name} ${JSON.stringify(labels)}`

describe('the metrics of a node', () => {
  it('follow a cluster of three through a stall, a partition and a removal', async () => {
    nodes = new Nodes('memory')
    const [a, b, c] = (await nodes.form(3)) as [Membership, Membership, Membership]
    const { registry } = collectCluster(a)
    const calm = await scrapeUntil(registry, (now) => figure(now, 'skein_converged') === 1)
    expect(figure(calm, 'skein_members', { status: 'up' })).toBe(3)
    expect(figure(calm, 'skein_members', { status: 'down' })).toBe(0)
    expect(figure(calm, 'skein_ready')).toBe(1)
    expect(figure(calm, 'skein_is_leader')).toBe(Number(a.state.leader?.uid === a.self.uid))
    expect(figure(calm, 'skein_unreachable_duration_seconds')).toBe(0)
    expect(figure(calm, 'skein_join_duration_seconds')).toBeGreaterThan(0)
    expect(figure(calm, 'skein_detection_time_seconds')).toBeGreaterThan(0.1)

    nodes.network.blockLoop(c.self.address)
    const stalled = await scrapeUntil(registry, (now) => figure(now, 'skein_stalled_members') === 1)
    expect(figure(stalled, 'skein_peer_loop_stall_seconds')).toBeGreaterThanOrEqual(0.5)
    expect(figure(stalled, 'skein_unreachable_members')).toBe(0)
    nodes.network.unblockLoop(c.self.address)
    await scrapeUntil(registry, (now) => figure(now, 'skein_stalled_members') === 0)

    for (const other of [a, c]) nodes.network.cut(b.self.address, other.self.address)
    const broken = await scrapeUntil(
      registry,
      (now) =>
        figure(now, 'skein_unreachable_members') === 1 &&
        figure(now, 'skein_unreachable_duration_seconds')! > 0,
    )
    expect(figure(broken, 'skein_converged')).toBe(0)
    expect(figure(broken, 'skein_members', { status: 'up' })).toBe(3)

    a.down(b.self)
    const after = await scrapeUntil(
      registry,
      (now) => figure(now, 'skein_events_total', { type: 'memberRemoved' }) === 1,
    )
    expect(figure(after, 'skein_quarantined_total', { reason: 'removedAfterDown' })).toBe(1)
    expect(figure(after, 'skein_members', { status: 'up' })).toBe(2)
    expect(figure(after, 'skein_unreachable_duration_seconds')).toBe(0)
  })

  it('count what is sent, waits and is lost, by reason', async () => {
    nodes = new Nodes('memory')
    const [a, b] = (await nodes.form(2)) as [Membership, Membership]
    const { registry } = collectCluster(a)
    b.handle('echo', (bytes) => bytes.slice())
    await a.request(b.self, 'echo', new Uint8Array(3))
    b.send(a.self, 'nobody listens', new Uint8Array(1))
    const letters = (now: readonly Sample[]) =>
      figure(now, 'skein_dead_letters_total', { reason: 'noHandler' })
    const samples = await scrapeUntil(registry, (now) => letters(now) === 1)
    expect(figure(samples, 'skein_requests_total', { direction: 'out' })).toBe(1)
    expect(figure(samples, 'skein_messages_total', { direction: 'in' })).toBe(1)
    expect(figure(samples, 'skein_gossip_messages_total', { direction: 'in' })).toBeGreaterThan(1)

    nodes.network.pause(b.self.address)
    a.send(b.self, 'bulk', new Uint8Array(10_000))
    const waiting = await scrape(registry)
    expect(figure(waiting, 'skein_outbox_bytes', { lane: 'ordinary' })).toBeGreaterThanOrEqual(10_000)
    nodes.network.resume(b.self.address)
    await scrapeUntil(registry, (now) => figure(now, 'skein_outbox_bytes', { lane: 'ordinary' }) === 0)
  })

  it('have the same series whatever peers send, and counters that never fall', async () => {
    nodes = new Nodes('memory')
    const [a, b] = (await nodes.form(2)) as [Membership, Membership]
    const { registry } = collectCluster(a)
    // The round trip is known after the first echo.
    const before = await scrapeUntil(
      registry,
      (now) => figure(now, 'skein_heartbeat_rtt_max_seconds') !== undefined,
    )
    for (let i = 0; i < 20; i++) b.send(a.self, `topic ${i}`, new Uint8Array(1))
    b.broadcast('news "of" \\ all kinds', new Uint8Array(1))
    b.setMetadata({ skein: 'anything' })
    await nodes.join({ nodeId: 'a "new" \\ comer', roles: ['r{}'] }, [a])
    const after = await scrapeUntil(
      registry,
      (now) =>
        figure(now, 'skein_dead_letters_total', { reason: 'noHandler' }) === 20 &&
        figure(now, 'skein_events_total', { type: 'broadcast' }) === 1,
    )
    expect(after.map(series)).toEqual(before.map(series))
    const fallen = after.filter(
      ({ name, labels, value }) => name.endsWith('_total') && value < figure(before, name, labels)!,
    )
    expect(fallen).toEqual([])
  })
})

describe('a registry', () => {
  it('holds several nodes by address, and drops the metrics when the last one stops', async () => {
    nodes = new Nodes('memory')
    const [a, b] = (await nodes.form(2)) as [Membership, Membership]
    const registry = new Registry()
    const own = new Counter({ name: 'orders_total', help: 'of the application', registers: [registry] })
    const first = collectCluster(a, { registry })
    const second = collectCluster(b, { registry })
    expect(second.registry).toBe(registry)
    const both = await scrape(registry)
    for (const { self } of [a, b])
      expect(figure(both, 'skein_ready', { skein_cluster: nodes.name, skein_node: at(self.address) })).toBe(1)
    first.stop()
    first.stop()
    expect(figure(await scrape(registry), 'skein_ready')).toBe(1)
    second.stop()
    expect(registry.getMetricsAsArray()).toEqual([own])
  })

  it('has a node once, however often it is collected, until all have stopped', async () => {
    nodes = new Nodes('memory')
    const a = await nodes.join()
    const { registry, stop } = collectCluster(a)
    const again = collectCluster(a, { registry })
    const ups = async () => figure(await scrape(registry), 'skein_events_total', { type: 'memberUp' })
    expect(await ups()).toBe(1)
    again.stop()
    expect(await ups()).toBe(1)
    stop()
    expect(await ups()).toBeUndefined()
  })

  it('can be cleared and used again', async () => {
    nodes = new Nodes('memory')
    const a = await nodes.join()
    const old = collectCluster(a)
    const { registry } = old
    registry.clear()
    collectCluster(a, { registry })
    old.stop()
    expect(figure(await scrape(registry), 'skein_ready')).toBe(1)
  })

  it('is unchanged after a name conflict', async () => {
    nodes = new Nodes('memory')
    const a = await nodes.join()
    const registry = new Registry()
    const name = 'skein_dials_total'
    const taken = new Counter({ name, help: 'of somebody else', registers: [registry] })
    expect(() => collectCluster(a, { registry })).toThrowError(
      expect.objectContaining({
        code: 'ERR_SKEIN_INVALID_OPTION',
        message: expect.stringContaining(name),
      }),
    )
    expect(registry.getMetricsAsArray()).toEqual([taken])
  })

  it('keeps the counters of a node that has closed, and says that it is not ready', async () => {
    nodes = new Nodes('memory')
    const a = await nodes.join()
    const { registry } = collectCluster(a)
    const before = await scrape(registry)
    await a.close()
    const after = await scrape(registry)
    expect(figure(after, 'skein_ready')).toBe(0)
    expect(figure(after, 'skein_is_leader')).toBeUndefined()
    expect(figure(after, 'skein_events_total', { type: 'memberUp' })).toBe(
      figure(before, 'skein_events_total', { type: 'memberUp' }),
    )
  })
})

describe('the catalogue', () => {
  it('has unique names that follow Prometheus conventions', () => {
    const names = METRICS.map(prometheusName)
    expect(new Set(names).size).toBe(names.length)
    expect(names.filter((name) => !/^skein(_[a-z]+)+$/.test(name))).toEqual([])
  })
})
