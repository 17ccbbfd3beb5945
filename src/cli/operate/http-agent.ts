/** Runs control commands through a node's management server. */

import type { Closed } from '../../cluster/events/events.js'
import type { Watched } from '../../operate/control-socket/client.js'
import { CONTROL_LIMITS } from '../../operate/control-socket/limits.js'
import type { ControlAnswer, ControlCommand } from '../../operate/control-socket/protocol.js'
import type { AgentClient } from './agent-client.js'
import type { HttpClient } from './http-client.js'
import { HttpEvents } from './http-events.js'
import { NOT_JOINED, OperatorError } from './operator-error.js'

/** The state is also polled, because some changes emit no event. */
const REFRESH_INTERVAL_MS = 5000
/** How long to tolerate failed polls while the event stream is open. The node's event loop may be blocked. */
const SILENCE_MAX_MS = 60_000

type Json = Readonly<Record<string, unknown>>

export class HttpAgent implements AgentClient {
  readonly #client: HttpClient

  constructor(client: HttpClient) {
    this.#client = client
  }

  get place(): string {
    return this.#client.place
  }

  async ask(command: ControlCommand): Promise<ControlAnswer> {
    switch (command.cmd) {
      case 'state':
        return this.#read('/cluster/members', isState, (state) => ({ state }))
      case 'explain':
        return this.#read('/cluster/explain', isExplanation, (explanation) => ({ explanation }))
      case 'units': {
        const query = new URLSearchParams({ prefix: command.prefix ?? '' })
        return this.#read(`/cluster/units?${query}`, isOwnership, (ownership) => ({ ownership }))
      }
      case 'entities': {
        const options = { timeoutMs: CONTROL_LIMITS.entityTimeoutMs, isExact: true }
        const result = await this.#client.request('/cluster/entities', command.request, options)
        if (isEntityResult(result)) return { result: result as never }
        throw this.#client.notSkeinError('its response has an unexpected format')
      }
      case 'decide':
        return this.#read(
          '/cluster/decisions',
          ({ decisions }) => Array.isArray(decisions),
          (answer) => answer,
        )
      case 'down':
      case 'leave': {
        const { cmd, ...body } = command
        await this.#client.request(`/cluster/${cmd}`, body)
        return {}
      }
      case 'found':
        await this.#client.request('/cluster/found', {})
        return {}
      case 'goOnWithout':
        await this.#client.request('/cluster/go-on-without', { nodes: command.nodes })
        return {}
      default:
        throw new OperatorError(`the management server does not support the command ${command.cmd}`)
    }
  }

  async *follow(signal?: AbortSignal): AsyncGenerator<Watched, void> {
    // A plain request gives better errors than a failed WebSocket handshake.
    await this.ask({ cmd: 'state' })
    const events = new HttpEvents(this.#client, signal)
    let answeredMs = performance.now()
    try {
      for (;;) {
        const { state, received, isOver } = await events.next(REFRESH_INTERVAL_MS)
        const happened = received.length === 0 ? {} : { happened: { events: received, missed: 0 } }
        const end = received.find(({ type }) => type === 'closed')
        if (end !== undefined) return yield { ...happened, closed: end as unknown as Closed }
        signal?.throwIfAborted()
        if (isOver) return
        const update = state === undefined ? await this.#pollState(events, answeredMs) : { state }
        if (update.state !== undefined) answeredMs = performance.now()
        yield { ...happened, ...update }
      }
    } finally {
      events.close()
    }
  }

  /** Returns no state on a temporary failure: the node may be busy, or about to send its close reason. */
  async #pollState(events: HttpEvents, answeredMs: number): Promise<ControlAnswer> {
    try {
      return await this.ask({ cmd: 'state' })
    } catch (error) {
      // A rejoining node refuses the request, but keeps sending events.
      const isRejoining = (error as OperatorError).code === NOT_JOINED
      if (!events.isOver && (isRejoining || performance.now() - answeredMs < SILENCE_MAX_MS)) return {}
      if (events.hasMore) return {}
      throw error
    }
  }

  async #read(
    path: string,
    hasExpectedShape: (answer: Json) => boolean,
    convert: (answer: never) => ControlAnswer,
  ): Promise<ControlAnswer> {
    const answer = await this.#client.request(path)
    if (hasExpectedShape(answer)) return convert(answer as never)
    throw this.#client.notSkeinError('its response has an unexpected format')
  }
}

function isState({ self, members, blockers }: Json): boolean {
  return isNode(self) && areNodes(members) && areNodes(blockers)
}

function isExplanation({ members, downing, convergence }: Json): boolean {
  return areNodes(members) && isObject(downing) && isObject(convergence)
}

function isOwnership({ units, locks }: Json): boolean {
  return [units, locks].every((rows) => Array.isArray(rows) && rows.every(isObject))
}

function isEntityResult({ count, entities = [] }: Json): boolean {
  return typeof count === 'number' && Array.isArray(entities) && entities.every(isObject)
}

function areNodes(value: unknown): boolean {
  return Array.isArray(value) && value.every(isNode)
}

function isNode(value: unknown): boolean {
  return isObject(value) && typeof value['nodeId'] === 'string' && isObject(value['address'])
}

function isObject(value: unknown): value is Json {
  return typeof value === 'object' && value !== null
}
