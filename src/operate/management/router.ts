/** Routes the requests of either HTTP server (`hosts/`), and applies limits and authorization. */

import { isUtf8 } from 'node:buffer'
import { errorText } from '../../base/errors.js'
import type { Logger } from '../../base/options/types.js'
import { wallClockMs } from '../../cluster/events/json.js'
import type { AllowedHosts } from './allowed-hosts.js'
import type { Answers } from './answers.js'
import type { ErrorBoundary } from './error-boundary.js'
import type { SharedEventFeed, Subscriber } from './event-feed.js'
import { type Outcome, type Reply, type Request, refusal } from './exchange.js'
import type { Files } from './files.js'
import type { ManagementLimits } from './limits.js'
import { RequestRate } from './request-rate.js'
import { ENTITIES, EVENTS, ROUTES, type Route } from './routes.js'
import { HEALTH, type TokenAuth } from './token-auth.js'

export interface RouterParts {
  readonly allowedHosts: AllowedHosts
  readonly answers: Answers
  readonly auth: Pick<TokenAuth, keyof TokenAuth>
  /** Routes that only this server has. They have no parameters. */
  readonly ownRoutes?: Readonly<Record<string, Route>>
  readonly files: Files
  readonly feed: SharedEventFeed
  readonly limits: ManagementLimits
  readonly logger: Logger
  readonly boundary: ErrorBoundary
}

/** Parameterized routes, with their fixed prefixes. */
const WITH_PARAMETER = Object.entries(ROUTES).flatMap(([path, route]) => {
  const at = path.indexOf('{')
  return at === -1 ? [] : [{ prefix: path.slice(0, at), route }]
})

interface Found {
  readonly route: Route
  readonly parameter: string
}

export class RequestRouter {
  readonly #parts: RouterParts
  readonly #routes: Readonly<Record<string, Route>>
  readonly #rate: RequestRate
  /** Limits warnings to one per second. */
  readonly #warningRate = new RequestRate(1, 1)
  #requests = 0
  readonly #refused = new Map<string, number>()

  constructor(parts: RouterParts) {
    this.#parts = parts
    const { requestsPerSecondMax, remotesMax } = parts.limits
    this.#rate = new RequestRate(requestsPerSecondMax, remotesMax)
    this.#routes = { ...ROUTES, ...parts.ownRoutes }
  }

  /** For the hosts, whose callbacks must not throw. */
  get boundary(): ErrorBoundary {
    return this.#parts.boundary
  }

  /** Never throws. */
  take(request: Request): Outcome {
    this.#requests += 1
    try {
      const outcome = this.#route(request)
      if ('reply' in outcome && !(outcome.reply instanceof Promise)) this.countRefusal(outcome.reply)
      return outcome
    } catch (error) {
      return { reply: this.fault(error) }
    }
  }

  /** Counts an error response, and returns it. */
  countRefusal(reply: Reply): Reply {
    const { code } = reply
    if (code !== undefined) this.#refused.set(code, (this.#refused.get(code) ?? 0) + 1)
    return reply
  }

  /** All counters are monotonic. */
  counters(): Readonly<Record<string, number>> {
    const refused = [...this.#refused].map(([code, count]) => [`refused.${code}`, count])
    const { feed, boundary } = this.#parts
    return {
      requests: this.#requests,
      faults: boundary.count,
      ...Object.fromEntries(refused),
      ...feed.counters(),
    }
  }

  /** Converts a handler's exception to a 500 response. Beyond loopback, only the log gets its text. */
  fault(error: unknown): Reply {
    const { auth, boundary } = this.#parts
    if (auth.isExposed) boundary.note(error)
    const message = auth.isExposed ? 'see the log of this node' : errorText(error)
    return this.countRefusal(refusal(500, 'unknown', `internal error: ${message}`))
  }

  /** Sends a snapshot to a new subscriber, and adds it to the feed. */
  admit(subscriber: Subscriber): void {
    if (subscriber.subscription.feed !== undefined) return subscriber.subscription.feed.add(subscriber)
    const { answers, feed } = this.#parts
    const snapshot = `{"at":${wallClockMs()},"type":"snapshot","state":${answers.stateText()}}`
    feed.add(subscriber, answers.cluster!.self.uid, snapshot)
  }

  dismiss(subscriber: Subscriber): void {
    const { feed = this.#parts.feed } = subscriber.subscription
    feed.remove(subscriber)
  }

  #route(request: Request): Outcome {
    const { limits } = this.#parts
    const { method, path, query, remote } = request
    if (path.length + query.length > limits.urlBytesMax) {
      const why = `the path and query may have at most ${limits.urlBytesMax} bytes`
      return { reply: refusal(414, 'tooLong', why) }
    }
    // Health probes are not rate limited, because a refusal could get the node restarted.
    if (!path.startsWith(HEALTH) && !this.#rate.admits(remote, performance.now())) {
      const why = `more than ${limits.requestsPerSecondMax} requests in a second came from ${remote}`
      return { reply: refusal(429, 'tooManyRequests', why, { 'retry-after': '1' }) }
    }
    const foreign = this.#parts.allowedHosts.foreignName(request.headers.host)
    if (foreign !== undefined) return { reply: this.#refuseName(foreign.slice(0, 254), remote) }
    const found = find(this.#routes, path)
    if (found === undefined) return { reply: refusal(404, 'notFound', 'no such path') }
    const unserved = this.#parts.answers.unserved(path)
    if (unserved !== undefined) return { reply: unserved }
    const { GET, POST } = found.route
    if (GET !== undefined && (method === 'GET' || (method === 'HEAD' && path !== EVENTS)))
      return this.#serveGet(request, GET, found.parameter)
    if (POST !== undefined && method === 'POST') return this.#servePost(request, POST)
    const allow = GET === undefined ? 'POST' : path === EVENTS ? 'GET' : 'GET, HEAD'
    return { reply: refusal(405, 'methodNotAllowed', `only ${allow} is served here`, { allow }) }
  }

  #refuseName(host: string, remote: string): Reply {
    const why = `the host name ${JSON.stringify(host)} is not allowed; to allow it, add it to management.allowedHosts (agent: --management-allowed-hosts)`
    // Log it too, because scrapers and probes do not show the response.
    if (this.#warningRate.admits('', performance.now()))
      this.#parts.logger.warn({ host, remote }, `management: ${remote} was refused: ${why}`)
    return refusal(403, 'foreignHost', why)
  }

  #serveGet(request: Request, read: NonNullable<Route['GET']>, parameter: string): Outcome {
    const { answers, auth, files, feed, logger } = this.#parts
    const { path, remote, headers } = request
    const refused = auth.refuseReading(headers.authorization)
    if (refused !== undefined && !auth.isPublic(path)) {
      if (this.#warningRate.admits('', performance.now()))
        logger.warn(
          { path, remote },
          `management: ${remote} requested ${path} without a valid token, and was refused`,
        )
      return { reply: refused }
    }
    const query = new URLSearchParams(request.query)
    const isStranger = auth.isExposed && refused !== undefined
    const counters = () => this.counters()
    const outcome = read({ request, query, parameter, answers, files, counters, isStranger })
    if (!('subscribe' in outcome) || !feed.isFull) return outcome
    const why = `the limit of ${feed.size} event subscribers is reached`
    return { reply: refusal(503, 'tooManySubscribers', why) }
  }

  #servePost(request: Request, change: NonNullable<Route['POST']>): Outcome {
    const { answers, auth, limits, logger } = this.#parts
    const { path, remote, headers } = request
    const refused = auth.refuse(headers.authorization, headers.origin !== undefined)
    if (refused !== undefined) {
      if (refused.code === 'unauthorized' && this.#warningRate.admits('', performance.now()))
        logger.warn(
          { path, remote },
          `management: ${remote} requested ${path} without a valid token; nothing changed`,
        )
      return { reply: refused }
    }
    if (!/^application\/json *(;|$)/i.test(headers['content-type'] ?? '')) {
      const why = 'send the body as "Content-Type: application/json"; nothing changed'
      return { reply: refusal(415, 'notJson', why) }
    }
    const take = (bytes: Buffer) => {
      if (!isUtf8(bytes))
        return this.countRefusal(refusal(400, 'badRequest', 'the body is not UTF-8; nothing changed'))
      const body = bytes.toString()
      const record = (reply: Reply) => {
        if (reply.code === undefined)
          logger.info(
            { path, remote, body: reply.logged ?? body },
            `management: ${remote} requested ${path}, and it was accepted`,
          )
        return this.countRefusal(reply)
      }
      try {
        const reply = change(answers, body)
        return reply instanceof Promise ? reply.then(record) : record(reply)
      } catch (error) {
        return this.fault(error)
      }
    }
    return {
      body: { take, bodyBytesMax: path === ENTITIES ? limits.entityBodyBytesMax : limits.bodyBytesMax },
    }
  }
}

function find(routes: Readonly<Record<string, Route>>, path: string): Found | undefined {
  const route = Object.hasOwn(routes, path) && !path.includes('{') ? routes[path] : undefined
  if (route !== undefined) return { route, parameter: '' }
  for (const { prefix, route } of WITH_PARAMETER) {
    if (!path.startsWith(prefix) || path.length === prefix.length) continue
    const parameter = decode(path.slice(prefix.length))
    return parameter === undefined ? undefined : { route, parameter }
  }
  return undefined
}

/** Decodes one path segment. Returns undefined if it is invalid. */
function decode(segment: string): string | undefined {
  if (segment.includes('/')) return undefined
  try {
    return decodeURIComponent(segment)
  } catch {
    return undefined
  }
}
