/** Members, clients and transports with certificates, on loopback. They close when the test ends. */
import { onTestFinished } from 'vitest'
import {
  type CreateTransportOptions,
  createTransport,
  type JoinOptions,
  joinCluster,
} from '../../../src/node/index.js'
import { nativeAvailable } from '../../../src/transport/native/load.js'
import { silent } from '../../../src/transport/network-options.js'

export const listen = '127.0.0.1:0'
export const patient = { timeoutMs: 30_000 }

const KINDS = nativeAvailable() ? (['native', 'net'] as const) : (['net'] as const)
/** Each transport with each carrier of its lanes. */
export const CARRIERS = KINDS.flatMap((transport) =>
  (process.platform === 'linux' ? [false, true] : [false]).map((unixSockets) => ({ transport, unixSockets })),
)

export async function transportWith(options: CreateTransportOptions) {
  const node = await createTransport({ logger: silent, ...options })
  onTestFinished(() => node.close())
  return node
}

export async function memberWith(options: Partial<JoinOptions>) {
  const node = await joinCluster({ name: 'shop', listen, logger: silent, ...options })
  onTestFinished(() => node.close())
  return node
}
