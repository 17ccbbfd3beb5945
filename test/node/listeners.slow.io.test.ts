/** Members, clients and transports have the same `on`, `once` and `off`. */
import { expect, it, onTestFinished } from 'vitest'
import { connectCluster, createTransport, joinCluster, type MessageTransport } from '../../src/node/index.js'
import { silent } from '../../src/transport/network-options.js'

const listen = '127.0.0.1:0'
type Node = Pick<MessageTransport, 'on' | 'once' | 'off' | 'close'>

async function startMember() {
  const member = await joinCluster({ name: 'shop', nodeId: 'a', listen, logger: silent })
  onTestFinished(() => member.close())
  return member
}

/** Each returns a node, and a function that makes it emit an event. */
const NODES = {
  async member() {
    const node = await startMember()
    return { node, cause: () => node.send('a', 'unknown', '') }
  },
  async transport() {
    const node = await createTransport({ listen, logger: silent })
    return { node, cause: () => node.send(node.address, 'unknown', '') }
  },
  async client() {
    const { self } = await startMember()
    const node = await connectCluster({ name: 'shop', contacts: [self.address], logger: silent })
    // An interceptor that fails after the send has returned loses the message.
    node.use(() => Promise.reject(new Error('lost')))
    return { node, cause: () => node.send('a', 'unknown', '') }
  },
}

it.each(['member', 'transport', 'client'] as const)('a %s has on, once and off', async (kind) => {
  const started = await NODES[kind]()
  const node = started.node as unknown as Node
  onTestFinished(() => node.close())
  const type = kind === 'client' ? 'handlerFailed' : 'deadLetter'
  const calls: string[] = []
  const [always, first, removed] = ['always', 'first', 'removed'].map((name) => () => calls.push(name))
  const result: unknown = node.on(type, always!)
  expect(kind === 'client' ? typeof result === 'function' : result === node).toBe(true)
  node.once(type, first!).once(type, removed!).off(type, removed!)
  for (let round = 0; round < 2; round += 1) {
    const next = node.once(type)
    started.cause()
    expect(await next).toMatchObject({ type })
  }
  expect(calls).toEqual(['always', 'first', 'always'])

  await expect(node.once('deadletter' as never)).rejects.toThrow('deadLetter')
  await expect(node.once(type, { timeoutMs: 0 })).rejects.toMatchObject({ code: 'ERR_SKEIN_TIMEOUT' })
  const pending = node.once('laneStalled').catch(({ code }) => code)
  await node.close()
  expect(await pending).toBe('ERR_SKEIN_CLOSED')
})
