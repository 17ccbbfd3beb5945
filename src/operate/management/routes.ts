/**
 * The route table of the management server, and the validation of query parameters and event subscriptions.
 * `RequestRouter` applies limits and authorization before it calls a route.
 */

import { parseAddress } from '../../base/address.js'
import { inexactNumberIn, jsonSizeFault } from '../../base/options/json-text.js'
import { EVENT_TYPES } from '../../cluster/events/types.js'
import type { Answers } from './answers.js'
import { type Outcome, type Reply, type Request, refusal } from './exchange.js'
import type { Files } from './files.js'
import { MANAGEMENT_LIMITS } from './limits.js'

// Validates the bodies of POST requests before executing them.

type Fields = Readonly<Record<string, unknown>>

/** Rejects unknown fields, because ignoring a misspelt one could change the request's effect. */
function withFields<R>(body: string, known: readonly string[], act: (fields: Fields) => R): R | Reply {
  let fields: unknown
  try {
    fields = JSON.parse(body)
  } catch {
    return refusal(400, 'badRequest', 'the body is not JSON; nothing changed')
  }
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields))
    return refusal(400, 'invalidArgument', 'the body must be a JSON object; nothing changed')
  const unknownKey = Object.keys(fields).find((key) => !known.includes(key))
  if (unknownKey === undefined) return act(fields as Fields)
  const why = `the body has an unknown field ${JSON.stringify(unknownKey.slice(0, 80))}: expected ${known.length === 0 ? 'none' : known.join(', ')}; nothing changed`
  return refusal(400, 'invalidArgument', why)
}

function invalid(expected: string): Reply {
  return refusal(400, 'invalidArgument', `${expected}; nothing changed`)
}

const NODE = 'node must be a nodeId, an address or a uid'

function down(answers: Answers, body: string): Reply {
  return withFields(body, ['node', 'onlyUnreachable'], ({ node, onlyUnreachable = false }) => {
    if (typeof node !== 'string') return invalid(NODE)
    if (typeof onlyUnreachable !== 'boolean') return invalid('onlyUnreachable must be true or false')
    return answers.down(node, onlyUnreachable)
  })
}

function leave(answers: Answers, body: string): Reply {
  return withFields(body, ['node'], ({ node }) =>
    typeof node === 'string' ? answers.leave(node) : invalid(NODE),
  )
}

function found(answers: Answers, body: string): Reply {
  return withFields(body, [], () => answers.found())
}

function goOnWithout(answers: Answers, body: string): Reply {
  return withFields(body, ['nodes'], ({ nodes }) =>
    Array.isArray(nodes) && nodes.every((node) => typeof node === 'string')
      ? answers.goOnWithout(nodes)
      : invalid('nodes must be a list of nodeIds, addresses or uids'),
  )
}

function join(answers: Answers, body: string): Reply {
  return withFields(body, ['seeds'], ({ seeds }) => {
    const fits =
      Array.isArray(seeds) &&
      seeds.length > 0 &&
      seeds.length <= MANAGEMENT_LIMITS.seedsMax &&
      seeds.every((seed) => typeof seed === 'string' && parseAddress(seed) !== undefined)
    return fits
      ? answers.join(seeds)
      : invalid(`seeds must be 1 to ${MANAGEMENT_LIMITS.seedsMax} strings such as "10.0.0.5:7355"`)
  })
}

function entities(answers: Answers, body: string): Reply | Promise<Reply> {
  const fault = jsonSizeFault(Buffer.byteLength(body), 'the node') ?? inexactNumberIn(body)
  if (fault !== undefined)
    return refusal(400, 'invalidArgument', `the body is refused, and nothing changed: ${fault}`)
  return withFields(body, ['action', 'name', 'id', 'after', 'entities', 'message'], (fields) =>
    answers.entities(fields),
  )
}

export interface RouteContext {
  readonly request: Request
  readonly query: URLSearchParams
  /** The decoded path parameter. */
  readonly parameter: string
  readonly answers: Answers
  readonly files: Files
  /** The request may come from another machine, and has no valid token. */
  readonly isStranger: boolean
  /** The management server's own counters. */
  counters(): Readonly<Record<string, number>>
}

export interface Route {
  readonly GET?: (context: RouteContext) => Outcome
  /** Called only for authorized requests. */
  readonly POST?: (answers: Answers, body: string) => Reply | Promise<Reply>
}

export function getRoute(handler: (context: RouteContext) => Reply | Promise<Reply>): Route {
  return { GET: (context) => ({ reply: handler(context) }) }
}

/** This route streams, so it does not support HEAD. */
export const EVENTS = '/events'

/** Saved states are application data, so even reading them is a POST that needs the token. */
export const ENTITIES = '/cluster/entities'

/** `scripts/build/openapi/routes.mjs` describes each route for openapi.json. */
export const ROUTES: Readonly<Record<string, Route>> = {
  '/cluster/members': getRoute(({ answers }) => answers.members()),
  '/cluster/members/{node}': getRoute(({ answers, parameter }) => answers.member(parameter)),
  '/cluster/explain': getRoute(({ answers }) => answers.explain()),
  '/cluster/units': getRoute(({ answers, query }) => answers.units(query.get('prefix') ?? '')),
  '/cluster/mailboxes': getRoute(({ answers, query }) =>
    answers.mailboxes(query.get('name') ?? '', query.get('id') ?? ''),
  ),
  '/cluster/peers': getRoute(({ answers }) => answers.peers()),
  '/cluster/counters': getRoute(({ answers, counters }) => answers.counters(counters())),
  '/cluster/calls': getRoute(({ answers }) => answers.calls()),
  '/cluster/decisions': getRoute(({ answers }) => answers.decisions()),
  '/cluster/down': { POST: down },
  '/cluster/go-on-without': { POST: goOnWithout },
  '/cluster/found': { POST: found },
  '/cluster/leave': { POST: leave },
  '/cluster/join': { POST: join },
  [ENTITIES]: { POST: entities },
  '/transport': getRoute(({ answers }) => answers.transport()),
  '/bootstrap/contact': getRoute(contact),
  '/bootstrap/explain': getRoute(({ answers }) => answers.bootstrap()),
  '/health/alive': getRoute(({ answers }) => answers.alive()),
  '/health/ready': getRoute(({ answers, isStranger }) => answers.ready(isStranger)),
  '/health/startup': getRoute(({ answers, isStranger }) => answers.startup(isStranger)),
  [EVENTS]: { GET: events },
  '/metrics': getRoute(({ answers }) => answers.metrics()),
  '/openapi.json': getRoute(({ files }) => files.description()),
  '/': getRoute(({ files, request }) => files.page(request)),
  '/assets/{file}': getRoute(({ files, parameter, request }) => files.asset(parameter, request)),
}

function contact({ answers, query }: RouteContext): Reply {
  const from = query.get('from') ?? undefined
  if (from !== undefined && from.length > MANAGEMENT_LIMITS.askerCharactersMax)
    return refusal(
      400,
      'invalidArgument',
      `from may have at most ${MANAGEMENT_LIMITS.askerCharactersMax} characters`,
    )
  return answers.contact(from)
}

function events({ request, query, answers }: RouteContext): Outcome {
  const { upgrade, accept = '', origin, host } = request.headers
  const types = [...new Set(query.getAll('type').join(',').split(',').filter(Boolean))].sort()
  const unknown = types.find((type) => !(EVENT_TYPES as readonly string[]).includes(type))
  if (unknown !== undefined) {
    const why = `unknown event type ${JSON.stringify(unknown.slice(0, 80))}; expected one of ${EVENT_TYPES.join(', ')}`
    return { reply: refusal(400, 'invalidArgument', why) }
  }
  const isWebSocket = upgrade?.toLowerCase() === 'websocket'
  if (!isWebSocket && !accept.toLowerCase().includes('text/event-stream')) {
    const why = 'request events over a WebSocket, or with the header "Accept: text/event-stream"'
    return { reply: refusal(406, 'notAcceptable', why) }
  }
  // The same-origin policy does not cover WebSockets, so the server must check Origin.
  if (isWebSocket && origin !== undefined && !isSameHost(origin, host)) {
    const why = `the origin ${JSON.stringify(origin.slice(0, 80))} may not read events; a proxy must forward the Host header`
    return { reply: refusal(403, 'foreignOrigin', why) }
  }
  // Before the join, `members()` returns the 503 response that says why.
  if (answers.cluster === undefined) return { reply: answers.members() }
  const subscription = { topic: types.join(), types: types.length === 0 ? undefined : new Set(types) }
  const overWebSocket = query.get('format') === 'lines' ? 'webSocketLines' : 'webSocket'
  return { subscribe: { ...subscription, medium: isWebSocket ? overWebSocket : 'eventStream' } }
}

function isSameHost(origin: string, host: string | undefined): boolean {
  try {
    const page = new URL(origin)
    // Normalize the default port, which browsers omit and proxies may add.
    return host !== undefined && page.host === new URL(`${page.protocol}//${host}`).host
  } catch {
    return false
  }
}
