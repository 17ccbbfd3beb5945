/** Which path is answered by what, and how. */

import { EVENT_TYPES } from '../../cluster/events/types.js'
import type { Answers } from './answers.js'
import { type Outcome, type Reply, type Request, refusal } from './exchange.js'
import type { Files } from './files.js'
import { MANAGEMENT_LIMITS } from './limits.js'
import { down, found, goOnWithout, join, leave } from './mutations.js'

/** A request on its way to its answer. */
export interface Asked {
  readonly request: Request
  readonly query: URLSearchParams
  /** What stands for the `{...}` of the path, decoded. */
  readonly parameter: string
  readonly answers: Answers
  readonly files: Files
  /** Of the management server. */
  counters(): Readonly<Record<string, number>>
}

export interface Route {
  readonly GET?: (asked: Asked) => Outcome
  /** Takes the body, once the asker has shown that it may change something. */
  readonly POST?: (answers: Answers, body: string) => Reply
}

function told(tell: (asked: Asked) => Reply | Promise<Reply>): Route {
  return { GET: (asked) => ({ reply: tell(asked) }) }
}

/** Has no end, and so no head of its own. */
export const EVENTS = '/events'

/** By path as the OpenAPI file writes it. */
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
      `from has at most ${MANAGEMENT_LIMITS.askerCharactersMax} characters`,
    )
  return answers.contact(from)
}

function events({ request, query, answers }: Asked): Outcome {
  const { upgrade, accept = '', origin, host } = request.headers
  const types = [...new Set(query.getAll('type').join(',').split(',').filter(Boolean))].sort()
  const unknown = types.find((type) => !(EVENT_TYPES as readonly string[]).includes(type))
  if (unknown !== undefined) {
    const why = `no event has the type ${JSON.stringify(unknown.slice(0, 80))}; there are ${EVENT_TYPES.join(', ')}`
    return { reply: refusal(400, 'invalidArgument', why) }
  }
  const isWebSocket = upgrade?.toLowerCase() === 'websocket'
  if (!isWebSocket && !accept.toLowerCase().includes('text/event-stream')) {
    const why = 'ask for events over a WebSocket, or with the header "Accept: text/event-stream"'
    return { reply: refusal(406, 'notAcceptable', why) }
  }
  // Browsers let every page open a WebSocket to every place, and say only here which page it was.
  if (isWebSocket && origin !== undefined && !isSameHost(origin, host)) {
    const why = `pages of ${JSON.stringify(origin.slice(0, 80))} may not read events; a proxy in front must pass on the Host header`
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
    // Browsers leave out the port that goes with the scheme; a proxy may write it.
    return host !== undefined && page.host === new URL(`${page.protocol}//${host}`).host
  } catch {
    return false
  }
}
