import { connect as connectPlain, type Socket } from 'node:net'
import * as tls from 'node:tls'
import { afterEach, beforeEach } from 'vitest'
import type { Address } from '../../src/base/address.js'
import { nativeAvailable } from '../../src/transport/native/load.js'
import { createNativeTransport } from '../../src/transport/native/native-transport.js'
import { createNetTransport } from '../../src/transport/net/net-transport.js'
import type { TlsOptions, TransportOptions } from '../../src/transport/transport.js'
import { closeNodes, eventsOf, isLinked, type Node, type NodeOptions, startNode } from './contract/harness.js'
import { realHarness } from './contract/real-harness.js'
import { Authority } from './tls-certificates.js'

export const LOCAL = '127.0.0.1'
export const ours = new Authority('ours')
export const theirs = new Authority('theirs')
export const good = ours.issue({ hosts: [LOCAL] })
export const stranger = theirs.issue({ hosts: [LOCAL] })
export const elsewhere = ours.issue({ hosts: ['elsewhere.example', '127.0.0.2'] })
export const expired = ours.issue({ hosts: [LOCAL], days: -1 })

/** Presents the certificate of `shown`, and trusts our CA. */
export const showing = (shown: TlsOptions): TlsOptions => ({ ...shown, ca: ours.pem })

const FACTORIES = { net: createNetTransport, native: createNativeTransport }
type Kind = keyof typeof FACTORIES

const hasNative = nativeAvailable() || process.env['SKEIN_REQUIRE_NATIVE'] === '1'
export const KINDS: readonly Kind[] = hasNative ? ['net', 'native'] : ['net']
export const PAIRS = KINDS.flatMap((first) => KINDS.map((second) => [first, second] as const))

let kinds: readonly Kind[] = []
let made = 0

/** Alternates each test's transports between these kinds. Call it in a `describe`. */
export function takeTurns(...given: readonly Kind[]): void {
  beforeEach(() => {
    kinds = given
    made = 0
  })
  afterEach(async () => {
    for (const each of cleanups.splice(0)) each.destroy()
    await harness.dispose()
    await closeNodes(harness, open.splice(0))
  })
}

export const harness = realHarness((options) => FACTORIES[kinds[made++ % kinds.length]!](options), false)
export const open: Node[] = []
export const cleanups: { destroy(): void }[] = []

export function secured(options: TlsOptions, more: NodeOptions = {}): Promise<Node> {
  const certified = {
    ...harness,
    createTransport: (base: TransportOptions) => harness.createTransport({ ...base, tls: options }),
  }
  return startNode(certified, open, more)
}

export async function linked(first = good, second = good): Promise<[Node, Node]> {
  const [a, b] = [await secured(first), await secured(second)]
  a.transport.connect(b.address, b.uid)
  await harness.waitFor(() => isLinked(a, b.uid) && isLinked(b, a.uid), 'both sides to be linked')
  return [a, b]
}

export const badInputs = (node: Node) => eventsOf(node, 'badInput').map((event) => event.reason)

/** A connection without TLS, at which the test writes what it likes. */
export function plainTo(address: Address): Socket & { readonly isOver: boolean } {
  const socket = Object.assign(connectPlain(address), { isOver: false })
  socket.on('error', () => {})
  socket.on('data', () => {})
  socket.on('close', () => {
    socket.isOver = true
  })
  cleanups.push(socket)
  return socket
}

/** Connects a plain TLS client, and resolves with the node's output once the connection closes. */
export async function rawTlsClient(
  address: Address,
  options: tls.ConnectionOptions,
  says = Buffer.alloc(0),
): Promise<Buffer> {
  const socket = tls.connect({ ...address, ca: ours.pem, servername: '', ...options })
  cleanups.push(socket)
  const received: Buffer[] = []
  let isOver = false
  socket.on('error', () => {})
  socket.on('close', () => {
    isOver = true
  })
  socket.on('data', (chunk: Buffer) => received.push(chunk))
  socket.write(says)
  await harness.waitFor(() => isOver, 'the end of the connection')
  return Buffer.concat(received)
}
