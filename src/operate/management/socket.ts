/**
 * Serves the management routes on a control socket. Only the socket's owner can connect, so its permissions
 * replace the token. The routes under `/control` are defined here, so that no TCP server has them.
 */
import { silent } from '../../transport/network-options.js'
import { type Controlled, failureOf, who } from '../control-socket/commands.js'
import { CONTROL_LIMITS } from '../control-socket/limits.js'
import { Recording, type RecordingLimits } from '../control-socket/recording.js'
import { bindPrivately, freshSocketPath, sweepFor, unbind } from '../control-socket/socket-file.js'
import { AllowedHosts } from './allowed-hosts.js'
import { Answers } from './answers.js'
import { ErrorBoundary } from './error-boundary.js'
import { ENDED, SharedEventFeed, type Subscriber } from './event-feed.js'
import { json, jsonText, type Reply } from './exchange.js'
import { Files } from './files.js'
import { HttpHost } from './hosts/http.js'
import { MANAGEMENT_LIMITS, type ManagementLimits } from './limits.js'
import { Metrics } from './metrics.js'
import { RequestRouter } from './router.js'
import { getRoute, type Route } from './routes.js'

const SOCKET_LIMITS: ManagementLimits & RecordingLimits = {
  ...MANAGEMENT_LIMITS,
  ...CONTROL_LIMITS,
  // A script sees the effect of its previous command, and may run any number of them.
  answerAgeMaxMs: 0,
  requestsPerSecondMax: Number.POSITIVE_INFINITY,
  urlBytesMax: MANAGEMENT_LIMITS.headerBytesMax,
}

const OWNER = {
  isExposed: false,
  isPublic: () => true,
  refuse: () => undefined,
  refuseReading: () => undefined,
}

/** Rejects with `ERR_SKEIN_CONTROL`. Tests override the limits. */
export async function serveSocket(
  controlled: Controlled,
  path: string | undefined,
  overrides: Partial<typeof SOCKET_LIMITS> = {},
): Promise<{ readonly path: string; close(): void; counters(): Readonly<Record<string, number>> }> {
  const limits = { ...SOCKET_LIMITS, ...overrides }
  const boundary = new ErrorBoundary(silent)
  const feed = new SharedEventFeed(limits, boundary)
  const metrics = new Metrics(undefined)
  const answers = new SocketAnswers(controlled, {}, metrics, limits.answerAgeMaxMs)
  const recordings = new Recordings(answers, limits)
  const router = new RequestRouter({
    // The owner may forward the socket to a port, where a browser can reach it.
    allowedHosts: new AllowedHosts('localhost', false, undefined, () => false),
    auth: OWNER,
    ownRoutes: controlRoutes(controlled, recordings),
    files: new Files(undefined),
    logger: silent,
    boundary,
    answers,
    feed,
    limits,
  })
  const { nodeId } = controlled.name
  const host = new HttpHost(router, limits)
  const bound = await host.listen((server) => bindPrivately(server, path ?? freshSocketPath(nodeId)))
  if (path === undefined) await sweepFor(nodeId)
  let closing: Promise<void> | undefined
  const close = () => {
    if (closing !== undefined) return
    unbind(bound)
    feed.end(STOPPED)
    recordings.end()
    metrics.stop()
    closing = host.close()
  }
  return { path: bound.path, close, counters: () => router.counters() }
}

const STOPPED = 'the node or its control socket has stopped'

function controlRoutes(controlled: Controlled, feed: Recordings): Readonly<Record<string, Route>> {
  return {
    '/control/who': getRoute(() => json(200, who(controlled))),
    // Unlike `/cluster/members`, this also shows the empty view of a node that rejoins.
    '/control/view': getRoute(({ answers }) => {
      const text = answers.stateText()
      return text === undefined ? answers.members() : jsonText(200, text)
    }),
    // Unlike `/cluster/leave`, this also aborts a join.
    '/control/leave': { POST: (answers) => answers.accept(() => controlled.leave()) },
    '/control/record': {
      GET: ({ answers }) => {
        const reply = answers.members()
        if (reply.code !== undefined) return { reply }
        return { subscribe: { topic: '', types: undefined, medium: 'eventStream', feed } }
      },
    },
  }
}

/** Adds the node's own error code to a refusal, because the command line prints it. */
class SocketAnswers extends Answers {
  protected override refusalOf(error: unknown, isOfShard?: boolean): Reply {
    const reply = super.refusalOf(error, isOfShard)
    return { ...reply, headers: { ...reply.headers, 'skein-error': failureOf(error).code } }
  }
}

/** Sends each subscriber an empty batch, and then batches of the heartbeats that the node receives. */
class Recordings {
  readonly #running = new Map<Subscriber, Recording>()

  constructor(
    private readonly answers: Answers,
    private readonly limits: RecordingLimits,
  ) {}

  add(subscriber: Subscriber): void {
    const audience = { subscription: subscriber.subscription, subscribers: new Set([subscriber]) }
    const recording = new Recording(
      this.answers.cluster!,
      this.limits,
      () => subscriber.backlogBytes() === 0,
      (beats) => subscriber.medium.broadcast(audience, [JSON.stringify(beats)]),
    )
    this.#running.set(subscriber, recording)
    subscriber.begin(JSON.stringify(recording.take()))
  }

  remove(subscriber: Subscriber): void {
    this.#running.get(subscriber)?.stop()
    this.#running.delete(subscriber)
  }

  end(): void {
    for (const subscriber of this.#running.keys()) {
      this.remove(subscriber)
      subscriber.end(ENDED.goingAway, STOPPED)
    }
  }
}
