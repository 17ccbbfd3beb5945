/** Nodes on one host use Unix sockets by default, fall back to TCP, and report which they use. */
import { execFile } from 'node:child_process'
import { Server } from 'node:net'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { explainLanes } from '../../../src/cluster/diagnostics/lane-facts.js'
import { noHostNetwork } from '../../../src/lab/live/host-network.js'
import { createTransport } from '../../../src/node/create-transport.js'
import { joinCluster } from '../../../src/node/join-cluster.js'
import { METRICS } from '../../../src/operate/metrics/catalogue.js'
import { MeteredMember } from '../../../src/operate/metrics/reading.js'
import { chooseTransport } from '../../../src/transport/choice.js'
import type { LaneSocket } from '../../../src/transport/lane-socket.js'
import { createNetTransport } from '../../../src/transport/net/net-transport.js'
import type { Transport, TransportOptions } from '../../../src/transport/transport.js'
import { hostTag } from '../../../src/transport/unix/same-host.js'
import { NATIVE_MISSING } from '../../cluster/support.js'

const KINDS = NATIVE_MISSING ? (['net'] as const) : (['native', 'net'] as const)
const listen = '127.0.0.1:0'
const run = promisify(execFile)
const path = (relative: string) => fileURLToPath(new URL(relative, import.meta.url))

/** A transport of this kind whose lane sockets the test can reach. */
function watched(kind: 'native' | 'net', sockets: LaneSocket[]): (options: TransportOptions) => Transport {
  return (options) => {
    const transport = (chooseTransport(kind).create ?? createNetTransport)(options)
    const start = transport.start.bind(transport)
    transport.start = (sink) =>
      start((batch) => {
        for (const event of batch) if (event.type === 'laneOpened') sockets.push(event.socket)
        sink(batch)
      })
    return transport
  }
}

describe.runIf(process.platform === 'linux')('on one host', () => {
  it.each([
    [undefined, 'unix', '2 over Unix sockets'],
    [false, 'tcp', '2 over TCP'],
  ])('members with unixSockets %s report a lane on %s', async (unixSockets, over, why) => {
    await using a = await joinCluster({ name: 'host', listen, nodeId: 'a' })
    const seeds = [a.self.address]
    await using b = await joinCluster({ name: 'host', listen, nodeId: 'b', seeds, unixSockets })
    a.handle('ping', () => 'pong')
    await b.request('a', 'ping', '')
    for (const node of [a, b]) {
      const counts = { unix: 0, tcp: 0, member: 0, [over]: 2 }
      expect(node.peers().map(({ lanes }) => lanes)).toEqual([
        [
          { lane: 'ordinary', over },
          { lane: 'ordinary', over, isSystem: true },
        ],
      ])
      expect(node.explain().lanes).toEqual({ ...counts, why })
      const metric = METRICS.find(({ name }) => name === 'skein.lanes')!
      expect(metric.read(new MeteredMember(node, '_').read())).toEqual(counts)
    }
  })

  it.each(KINDS)('%s loses nothing if the Unix socket breaks and cannot be reopened', async (kind) => {
    const sockets: LaneSocket[] = []
    await using a = await createTransport({ listen, transport: watched(kind, sockets) })
    await using b = await createTransport({ listen, transport: kind })
    const count = 600
    const taken: number[] = []
    b.handle('count', (bytes) => {
      taken.push(Number.parseInt(Buffer.from(bytes).toString(), 10))
      if (taken.length === 100) sockets[0]!.shutdown()
    })
    b.handle('ping', () => 'pong')
    await a.request(b.address, 'ping', '')
    // Fail like Node's permission model does.
    const forbidden = vi.spyOn(Server.prototype, 'listen').mockImplementation(() => {
      throw new Error('access denied')
    })
    onTestFinished(() => forbidden.mockRestore())
    for (let number = 0; number < count; number += 1) a.send(b.address, 'count', `${number}`.padEnd(10_000))
    await a.request(b.address, 'ping', '')
    expect(taken).toEqual(Array.from({ length: count }, (_, number) => number))
    expect(sockets[0]!.isUnix).toBe(true)
    expect(a.peers()[0]!.lanes).toEqual([{ lane: 'ordinary', over: 'tcp', whyNotUnix: 'noSocket' }])
    expect(explainLanes(a.peers())!.why).toContain(
      `1 over TCP; on TCP to 127.0.0.1:${b.address.port}: no Unix socket`,
    )
  })

  it('node:cluster workers connect without their primary', async () => {
    const { stdout } = await run(process.execPath, [path('../fixtures/one-host-workers.mjs')], {
      timeout: 240_000,
    })
    expect(JSON.parse(stdout)).toEqual([{ lane: 'ordinary', over: 'unix' }])
  })

  it.runIf(noHostNetwork() === undefined)('another network namespace is another host', async () => {
    const module = JSON.stringify(path('../../../dist/transport/unix/same-host.js'))
    const printTag = [
      process.execPath,
      '-e',
      `import(${module}).then(({ hostTag }) => console.log(hostTag()))`,
    ]
    const user = process.getuid!() === 0 ? [] : ['--user', '--map-root-user']
    const [here, there] = await Promise.all(
      [[], ['--net']].map((net) => run('unshare', [...user, ...net, ...printTag])),
    )
    expect(here!.stdout.trim()).toBe(hostTag())
    expect(there!.stdout.trim()).toMatch(new RegExp(`^(?!${hostTag()})[0-9a-f]{16}$`))
  })
})
