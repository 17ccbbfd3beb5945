// The workloads on a skein cluster, over TCP.
import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { traceOf } from '../rpc/stacks.mjs'
import { certificates } from '../transport/certificates.mjs'
import { checkTrace, entityOf, handlerOf, messageOf, startOpenTelemetry } from './catalog.mjs'

async function load({ checkout, tls, trace, bytes }) {
  const require = createRequire(`${checkout}/package.json`)
  const skein = require('skein')
  if (trace === 'otel') {
    await startOpenTelemetry()
    require('skein/otel').traceClusters()
  }
  const options = { name: 'workloads', listen: '127.0.0.1:0', unixSockets: false }
  const join = (more) => skein.joinCluster({ ...options, ...(tls && { tls: certificates() }), ...more })
  return { skein, join, topic: bytes ? 'call' : skein.message('call') }
}

export async function serve(settings) {
  const { skein, join, topic } = await load(settings)
  const { via, trace, batch, hasState, receivers = 1 } = settings
  const cluster = await join({ nodeId: 'server', dataDir: hasState && temporaryFolder() })
  const handle = handlerOf(settings)
  const unit = () => ({ handle: skein.dispatch(skein.on(topic, handle)) })
  const readTrace = (value, { headers }) => checkTrace(headers) ?? handle(value)
  cluster.handle(topic, trace === 'read' ? readTrace : handle)
  if (via === 'entity')
    cluster.sharded('carts', hasState ? { state: { items: ['pear'] }, ...unit() } : { factory: unit })
  if (via === 'singleton') cluster.singleton('prices', unit)
  if (batch) receive(cluster)
  for (let more = 1; more < receivers; more++) receive(await join({ seeds: [cluster.self.address] }))
  return cluster.self.address
}

function temporaryFolder() {
  const folder = mkdtempSync(`${tmpdir()}/skein-workloads-`)
  process.on('exit', () => rmSync(folder, { recursive: true, maxRetries: 5 }))
  return folder
}

function receive(node) {
  node.handle('sink', () => {})
  node.topic('news').subscribe(() => {})
  node.handleStream('upload', async (chunks) => {
    for await (const _ of chunks);
  })
}

export async function connect(address, settings) {
  const { join, topic } = await load(settings)
  const cluster = await join({ seeds: [address] })
  const message = messageOf(settings)
  const { via, trace, batch } = settings
  if (batch) return ONE_WAY[via](cluster, message, settings)
  const optionsOf = trace === 'sent' || trace === 'read' ? (n) => ({ headers: traceOf(n) }) : () => undefined
  if (via === undefined) return (n) => cluster.request('server', topic, message, optionsOf(n))
  const prices = cluster.unit('prices')
  if (via === 'singleton') return (n) => prices.request(topic, message, optionsOf(n))
  const carts = await cluster.shardedProxy('carts')
  return (n) => carts.entity(entityOf(n)).request(topic, message, optionsOf(n))
}

const ONE_WAY = {
  // The last message is a request, because a small one would overtake large messages.
  send: (cluster, bytes, { batch }) => {
    const peer = cluster.peer('server')
    return () => {
      for (let sent = 1; sent < batch; sent++) peer.send('sink', bytes)
      return peer.request('sink', bytes)
    }
  },
  async publish(cluster, bytes, { batch, receivers }) {
    const news = cluster.topic('news')
    while (news.members().length < receivers) await sleep(20)
    return () => {
      for (let sent = 0; sent < batch; sent++) news.publish(bytes)
      return Promise.all(news.members().map((member) => cluster.request(member, 'sink', '')))
    }
  },
  async session(cluster, bytes, { batch }) {
    const session = await cluster.session('server', { reliable: true })
    return () => {
      for (let sent = 0; sent < batch; sent++) session.send('sink', bytes)
      return session.flushed()
    }
  },
  stream(cluster, bytes, { batch }) {
    async function* chunks() {
      for (let sent = 0; sent < batch; sent++) yield bytes
    }
    return () => cluster.stream('server', 'upload', chunks()).sent
  },
}
