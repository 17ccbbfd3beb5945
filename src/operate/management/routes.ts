/** The route table of the management server. */

import { EVENT_TYPES } from '../../cluster/events/types.js'
import type { Answers } from './answers.js'
import { type Outcome, type Reply, type Request, refusal } from './exchange.js'
import type { Files } from './files.js'
import { MANAGEMENT_LIMITS } from './limits.js'
import { down, found, goOnWithout, join, leave } from './mutations.js'

export interface Asked {
  readonly request: Request
  readonly query: URLSearchParams
  /** The decoded path parameter. */
  readonly parameter: string
  readonly answers: Answers
  readonly files: Files
  /** The management server's own counters. */
  counters(): Readonly<Record<string, number>>
}

export interface Route {
  readonly GET?: (asked: Asked) => Outcome
  /** Called only for authorized requests. */
  readonly POST?: (answers: Answers, body: string) => Reply
}

function told(tell: (asked: Asked) => Reply | Promise<Reply>): Route {
  return { GET: (asked) => ({ reply: tell(asked) }) }
}

/** This route streams, so it does not support HEAD. */
export const EVENTS = '/events'

/** The keys match the paths in openapi.json. */
export const ROUTES: Readonly<Record<string, Route>> = {
  '/cluster/members': told(({ answers }) => answers.members()),
  '/cluster/members/{node}': told(({ answers, parameter }) => answers.member(parameter)),
  '/cluster/explain': told(({ answers }) => answers.explain()),
  '/cluster/units': told(({ answers, query }) => answers.units(query.get('prefix') ?? '')),
  '/cluster/peers': told(({ answers }) => answers.peers()),
  '/cluster/counters': told(({ answers, counters }) => answers.counters(counters())),
  '/cluster/decisions': told(({ answers }) => answers.decisions()),
  '/cluster/down': { POST: down },
  '/cluster/go-on-without': { POST: goOnWithout },
  '/cluster/found': { POST: found },
  '/cluster/leave': { POST: leave },
  '/cluster/join': { POST: join },
  '/bootstrap/contact': told(contact),
  '/bootstrap/explain': told(({ answers }) => answers.bootstrap()),
  '/health/alive': told(({ answers }) => answers.alive()),
  '/health/ready': told(({ answers }) => answers.ready()),
  '/health/startup': told(({ answers }) => answers.startup()),
  [EVENTS]: { GET: events },
  '/metrics': told(({ answers }) => answers.metrics()),
  '/openapi.json': told(({ files }) => files.description()),
  '/': told(({ files, request }) => files.page(request)),
  '/assets/{file}': told(({ files, parameter, request }) => files.asset(parameter, request)),
}

function contact({ answers, query }: Asked): Reply {
  const from = query.get('from') ?? undefined
  if (from !== undefined && from.length > MANAGEMENT_LIMITS.askerCharactersMax)
    return refusal(
      400,
      'invalidArgument',
      `from may have at most ${MANAGEMENT_LIMITS.askerCharactersMax} characters`,
    )
  return answers.contact(from)
}

function events({ request, query, answers }: Asked): Outcome {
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
