/** A service runtime in virtual time, whose members and events the test controls. */
import { EventEmitter } from 'node:events'
import { vi } from 'vitest'
import type { ShellEvent } from '../../../src/cluster/events/events.js'
import type { ServiceRuntime } from '../../../src/cluster/service-runtime.js'
import type { ClusterState, Member } from '../../../src/core/model/model.js'
import { TopicTable } from '../../../src/messaging/dispatch/topics.js'
import type { BorrowedBytes, Handler, MessageContext } from '../../../src/messaging/messaging.js'
import { VirtualClock } from '../../../src/time/virtual-clock.js'

export const uidOf = (number: number): string => number.toString(16).padStart(16, '0')

/** `n1` is the node itself. */
export function memberOf(number: number, rest: Partial<Member> = {}): Member {
  return {
    nodeId: `n${number}`,
    uid: uidOf(16 * number),
    address: { host: 'host', port: number },
    roles: [],
    appVersion: '1',
    status: 'up',
    upNumber: number,
    metadata: {},
    metadataVersion: 0,
    reachability: 'reachable',
    ...rest,
  }
}

type State = Pick<ClusterState, 'self' | 'members' | 'leader' | 'fenced'>

class StagedCluster extends EventEmitter {
  state: State = {
    self: memberOf(1),
    members: [1, 2, 3].map((number) => memberOf(number)),
    leader: undefined,
    fenced: false,
  }
  readonly topics = new TopicTable()
  readonly send = vi.fn((_to: Member, _topic: string, _bytes: Uint8Array) => true)
  readonly closed = new Promise<void>((resolve) => this.once('closed', resolve))

  get self(): Member {
    return this.state.self
  }

  handle(topic: string, handler: Handler): () => void {
    return this.topics.handle(topic, handler)
  }

  change(state: Partial<State>): void {
    this.state = { ...this.state, ...state }
  }

  receive(topic: string, bytes: Uint8Array, from = memberOf(2)): void {
    void this.topics.named(topic).handler!(bytes as BorrowedBytes, { from } as unknown as MessageContext)
  }
}

export function stagedNode(random = () => 0) {
  const events: ShellEvent[] = []
  const parts = {
    cluster: new StagedCluster(),
    clock: new VirtualClock(),
    logger: { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() },
    random,
    publish: (event: ShellEvent) => void events.push(event),
  }
  return { ...parts, events, runtime: parts as unknown as ServiceRuntime }
}

export const throwing = (error: unknown) => (): never => {
  throw error
}
