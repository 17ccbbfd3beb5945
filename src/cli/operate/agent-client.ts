/** The client of a node's HTTP routes. Its subclasses reach a control socket or a management server. */
import type { ClientRequest, IncomingMessage, RequestOptions } from 'node:http'
import { readAtMost } from '../../base/platform/read-at-most.js'
import type { ClusterExplanation } from '../../cluster/diagnostics/explanation.js'
import type { Ownership } from '../../cluster/diagnostics/ownership.js'
import type { WhatIf } from '../../membership/downing/decide-all.js'
import type { ClusterState } from '../../membership/model/model.js'
import type { AgentIdentity } from '../../operate/control-socket/commands.js'
import type { EntityRequest, EntityResult } from '../../operate/control-socket/entities.js'
import { CONTROL_LIMITS } from '../../operate/control-socket/limits.js'
import { NOT_JOINED, NoAgent, OperatorError } from './operator-error.js'

export type Json = Readonly<Record<string, unknown>>

/** Maps the management API's error codes to those of the command line. */
const CODES: Readonly<Record<string, string>> = {
  notJoined: NOT_JOINED,
  notFound: 'ERR_SKEIN_NOT_MEMBER',
  reachable: 'ERR_REACHABLE',
  notWaiting: 'ERR_NOT_WAITING',
}

/** The entity commands that change nothing. */
const READS: readonly unknown[] = [
  'names',
  'list',
  'export',
  'exportStored',
  'exportAll',
  'show',
  'check',
  'messages',
]

/** All requests reject with `OperatorError`. */
export abstract class AgentClient {
  /** The socket path or URL, for messages. */
  abstract readonly place: string
  /** How a watcher refreshes the state, and how long it tolerates failures while its event stream is open. */
  abstract readonly polling: {
    readonly path: string
    readonly everyMs: number
    readonly silenceMaxMs: number
  }
  /** The node's identity, if the lookup fetched it. */
  who: AgentIdentity | undefined

  /** Yields the items of `/events` until the connection ends. */
  abstract events(signal: AbortSignal): AsyncIterable<Json>
  protected abstract open(path: string, options: RequestOptions): ClientRequest
  protected abstract connectionError(error: NodeJS.ErrnoException): OperatorError
  protected abstract timeoutError(timeoutMs: number): OperatorError

  state(path = '/cluster/members', signal?: AbortSignal): Promise<ClusterState> {
    return this.#expect(isState, this.request(path, undefined, { signal }))
  }

  explain(): Promise<ClusterExplanation> {
    return this.#expect(isExplanation, this.request('/cluster/explain'))
  }

  units(prefix = ''): Promise<Ownership> {
    return this.#expect(isOwnership, this.request(`/cluster/units?${new URLSearchParams({ prefix })}`))
  }

  decisions(): Promise<{ readonly decisions: readonly WhatIf[] }> {
    return this.#expect(({ decisions }) => Array.isArray(decisions), this.request('/cluster/decisions'))
  }

  /** The result is exact, so the caller escapes what it prints. */
  entities(request: EntityRequest): Promise<EntityResult> {
    const options = { timeoutMs: CONTROL_LIMITS.entityTimeoutMs, isExact: true }
    return this.#expect(isEntityResult, this.request('/cluster/entities', request, options))
  }

  /** Uses POST if there is a body. */
  async request(
    path: string,
    body?: Json,
    options: { timeoutMs?: number; isExact?: boolean; signal?: AbortSignal | undefined } = {},
  ): Promise<Json> {
    const { timeoutMs = CONTROL_LIMITS.answerTimeoutMs, isExact = false } = options
    const late = AbortSignal.timeout(timeoutMs)
    const signal = options.signal === undefined ? late : AbortSignal.any([late, options.signal])
    let mayHaveActed = false
    const onSent = () => {
      mayHaveActed = body !== undefined && !READS.includes(body['action'])
    }
    try {
      return await this.read(await this.send(path, body, signal, JSON_TYPE, onSent), isExact)
    } catch (error) {
      if (error instanceof OperatorError && !(error instanceof NoAgent)) throw error
      const failure =
        error instanceof NoAgent
          ? error
          : late.aborted
            ? this.timeoutError(timeoutMs)
            : this.connectionError(error as Error)
      if (mayHaveActed) failure.message += '. The outcome is unknown: the command may still take effect'
      throw failure
    }
  }

  /** Resolves with the head of the response. */
  protected send(
    path: string,
    body: Json | undefined,
    signal: AbortSignal,
    accept: string,
    onSent = () => {},
  ): Promise<IncomingMessage> {
    const headers = { accept, ...(body && { 'content-type': JSON_TYPE }) }
    return new Promise((resolve, reject) => {
      this.open(path, { method: body === undefined ? 'GET' : 'POST', headers, signal })
        .on('response', resolve)
        .on('error', reject)
        .on('finish', onSent)
        .end(body && JSON.stringify(body))
    })
  }

  /** Resolves with the body, unless the node has refused the request. */
  protected async read(response: IncomingMessage, isExact = false): Promise<Json> {
    const status = response.statusCode
    const body = await readAtMost(response, CONTROL_LIMITS.replyBytesMax)
    if (body === undefined) throw tooLongError()
    const answer = parse(body.toString(), isExact && status === 200)
    if (answer === undefined) throw this.#notSkeinError(`it answers with status ${status} and no JSON`)
    if (status === 200 || status === 202) return answer
    const { code, message } = (answer['error'] ?? {}) as Json
    if (typeof code !== 'string' || typeof message !== 'string')
      throw this.#notSkeinError(`it answers with status ${status}`)
    throw this.refusal(response, new OperatorError(message, CODES[code] ?? 'ERR_REFUSED'))
  }

  /** Adds what the head of the response says about a refusal. */
  protected abstract refusal(response: IncomingMessage, error: OperatorError): OperatorError

  async #expect<T>(hasShape: (answer: Json) => boolean, pending: Promise<Json>): Promise<T> {
    const answer = await pending
    if (hasShape(answer)) return answer as T
    throw this.#notSkeinError('its response has an unexpected format')
  }

  #notSkeinError(why: string): NoAgent {
    return new NoAgent(`${this.place} is not a skein management server: ${why}`)
  }
}

const JSON_TYPE = 'application/json'

export function tooLongError(): Error {
  return Object.assign(new Error('the response exceeds the size limit'), { code: 'ERR_REPLY_TOO_LONG' })
}

/** A JSON reviver that replaces control characters, so that member data cannot inject terminal sequences. */
export function printable(_key: string, value: unknown): unknown {
  return typeof value === 'string' ? value.replace(/\p{Cc}/gu, '\ufffd') : value
}

/** Returns undefined unless the text is a JSON object. */
function parse(text: string, isExact: boolean): Json | undefined {
  try {
    const value = JSON.parse(text, isExact ? undefined : printable) as unknown
    return isObject(value) ? value : undefined
  } catch {
    return undefined
  }
}

/** Parses one item of a stream. */
export function parseItem(text: string): Json {
  const item = parse(text, false)
  if (item === undefined) throw new NoAgent('the server sent an event that is not JSON')
  return item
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
