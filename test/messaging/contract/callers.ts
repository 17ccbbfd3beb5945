/** The ways to make a call, behind one interface, with the intended differences between them. */
import { expect } from 'vitest'
import { z } from 'zod'
import {
  type Cluster,
  connectCluster,
  createTransport,
  dispatch,
  type HandlerContext,
  joinCluster,
  type Logger,
  type MessageContext,
  type MessageType,
  manual,
  message,
  on,
  type Peer,
  type RequestOptions,
} from '../../../src/node/index.js'

/** How a caller differs from `cluster.request` and `cluster.send`. Any other difference is a bug. */
export interface Differences {
  /** A unit may have to move first, so its calls wait 60 s instead of `messaging.requestTimeoutMs`. */
  readonly hasOwnDefaultTimeout?: true
  /** `send` is buffered until it is acknowledged. So it has a timeout, but no result and no `drain`. */
  readonly buffersSends?: true
  readonly hasNoStreams?: true
  /** Its calls end at the handler when it is removed, and not when it closes. */
  readonly isMember?: true
}

const OF_MEMBERS: Differences = { isMember: true }

const OF_UNITS: Differences = {
  hasOwnDefaultTimeout: true,
  buffersSends: true,
  hasNoStreams: true,
}

export const CALLERS = {
  member: OF_MEMBERS,
  peer: OF_MEMBERS,
  'role router': OF_MEMBERS,
  'registry router': OF_MEMBERS,
  client: {},
  'client router': {},
  transport: {},
  'transport without listen': {},
  'transport router': {},
  entity: { ...OF_UNITS, ...OF_MEMBERS },
  'client entity': OF_UNITS,
} satisfies Record<string, Differences>

export type CallerName = keyof typeof CALLERS

/** The options are untyped, because the tests pass invalid ones. */
export interface Caller extends Pick<Peer, 'drain' | 'writableNeedDrain'> {
  request(type: typeof work, value: string, options?: unknown): Promise<string>
  request<Out>(type: MessageType<unknown, Out, never, never>, value: string, options?: unknown): Promise<Out>
  send(type: typeof work, value: string, options?: unknown): boolean | undefined
  stream(type: typeof work, source: string[], options?: unknown): AsyncIterable<string>
}

/** Responds with its input, or with the header `reply`. It throws for `throw`, and waits for `release` for `hold`. */
export const work = message<string, string>('work')

/** Its handler does what the input names. See `Service.inspect`. */
export const inspect = message('inspect', {
  input: z.enum(['declared', 'leaky', 'invalid', 'remaining', 'poll']),
  output: z.object({ remainingMs: z.number() }),
  errors: { NOT_FOUND: z.object({ id: z.string() }) },
})

/** The same topic, for a caller that validates nothing. */
export const inspectRaw = message<string, unknown>('inspect')

/** The call `inspect` of an entity has the signal of its shard, and not that of the request. */
type InspectedContext = Pick<HandlerContext, 'remainingMs' | 'signal'>

class Service {
  /** The contexts of the requests `poll`, which wait for `release`. */
  readonly polls: InspectedContext[] = []
  readonly received: string[] = []
  readonly #held: (() => void)[] = []

  readonly handle = (value: string, { headers }: Pick<MessageContext, 'headers'>) => {
    this.received.push(value)
    if (value === 'throw') throw Object.assign(new Error('sold out'), { code: 'SOLD_OUT' })
    if (value === 'hold') return new Promise<string>((resolve) => this.#held.push(() => resolve(value)))
    return headers['reply'] ?? value
  }

  readonly inspect = async (what: string, context: InspectedContext) => {
    const response = { remainingMs: context.remainingMs(), passwordHash: 'x' }
    if (what === 'declared') throw inspect.error('NOT_FOUND', { id: '7', ...response })
    if (what === 'poll') this.polls.push(context)
    if (what === 'poll') await this.handle('hold', { headers: {} })
    return what === 'invalid' ? ({} as never) : response
  }

  release(): void {
    this.polls.length = 0
    for (const resolve of this.#held.splice(0)) resolve()
  }
}

/** A caller that names its recipient in each call has its back-pressure on `peer(to)`. */
function addressing<To>(node: { peer(to: To): Peer }, to: To) {
  const bound = (method: keyof Caller) => Reflect.get(node, method).bind(node, to)
  return {
    request: bound('request'),
    send: bound('send'),
    stream: bound('stream'),
    drain: () => node.peer(to).drain(),
    get writableNeedDrain() {
      return node.peer(to).writableNeedDrain
    },
  }
}

/** Starts one service, and all callers of it. */
export async function startCallers(requestTimeoutMs?: number, logger?: Logger) {
  const listen = '127.0.0.1:0'
  const messaging = { requestTimeoutMs }
  const common = { name: 'shop', listen, downing: manual(), logger }
  const service = new Service()
  const failures: unknown[] = []
  const worker = await joinCluster({ ...common, roles: ['worker'] })
  const server = await createTransport({ listen, logger })
  for (const node of [worker, server as unknown as Cluster]) {
    node.handle(work, service.handle)
    node.handle(inspect, service.inspect)
    node.on('handlerFailed', ({ error }) => failures.push(error))
    node.handleStream(work, async function* (values, context) {
      for await (const value of values) yield service.handle(value, context)
    })
  }
  worker.registry.register('work')
  worker.sharded('work', {
    shards: 1,
    factory: (_id, context) => ({
      handle: dispatch(
        on(work, (value) => service.handle(value, context)),
        on(inspect, (what) => service.inspect(what, context as InspectedContext)),
      ),
    }),
  })
  const member = await joinCluster({ ...common, messaging, seeds: [worker.self.address] })
  const client = await connectCluster({ name: 'shop', messaging, logger, contacts: [worker.self.address] })
  const transport = await createTransport({ listen, messaging, logger })
  const portless = await createTransport({ messaging, logger })
  await new Promise<void>((resolve) =>
    member.registry.subscribe('work', (offers) => offers.length > 0 && resolve()),
  )
  const callers: Record<CallerName, unknown> = {
    member: addressing(member, worker.self),
    peer: member.peer(worker.self),
    'role router': member.router('worker'),
    'registry router': member.registry.router('work'),
    client: addressing(client, worker.self),
    'client router': client.router('worker'),
    transport: addressing(transport, server.address),
    'transport without listen': addressing(portless, server.address),
    'transport router': portless.router([server.address]),
    entity: (await member.shardedProxy('work')).entity('one'),
    'client entity': (await client.shardedProxy('work')).entity('two'),
  }
  return {
    service,
    /** The nodes that handle the calls. */
    servers: [worker, server as unknown as Cluster],
    /** The errors that the service has reported as `handlerFailed`. */
    failures,
    /** Returns the context of a request that the service is handling, for the option `parent`. */
    async parent(options: RequestOptions): Promise<InspectedContext> {
      const { length } = service.polls
      server.request(server.address, inspect, 'poll', options).catch(() => {})
      await expect.poll(() => service.polls.length, { interval: 2, timeout: 20_000 }).toBe(length + 1)
      service.received.pop()
      return service.polls[length]!
    },
    callers: callers as Record<CallerName, Caller>,
    member,
    closeCallers: () => Promise.all([client, transport, portless, member].map((node) => node.close())),
    close: () =>
      Promise.all([client, transport, portless, server, member, worker].map((node) => node.close())),
  }
}
