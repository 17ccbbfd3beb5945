/**
 * The route table of the management server, and the validation of query parameters and event subscriptions.
 * `RequestRouter` applies limits and authorization before it calls a route.
 */

import { EVENT_TYPES } from '../../cluster/events/types.js'
import type { Answers } from './answers.js'
import { type Outcome, type Reply, type Request, refusal } from './exchange.js'
import type { Files } from './files.js'
import { MANAGEMENT_LIMITS } from './limits.js'
import { down, entities, found, goOnWithout, join, leave } from './mutations.js'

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

function getRoute(handler: (context: RouteContext) => Reply | Promise<Reply>): Route {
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
