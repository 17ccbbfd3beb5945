/** Assembles a node's management server, which serves operators, health probes and bootstrap. */
import { formatAddress } from '../../base/address.js'
import { checkOptions, optionsCheck } from '../../base/options/argument.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { synchronous } from '../../base/options/predicate.js'
import { failingCallsOf } from '../../cluster/diagnostics/failing-calls.js'
import type { Membership } from '../../cluster/membership.js'
import type { MessageTransport } from '../../messaging/message-transport.js'
import { type ObservedTransport, observedOf } from '../../messaging/observed/observed-transport.js'
import { isBeyondLoopback } from '../../transport/open-listener.js'
import type { CertificateOptions } from '../../transport/transport.js'
import { checkMember } from '../control-socket/check-member.js'
import { type Controlled, controlledMember } from '../control-socket/commands.js'
import { AllowedHosts, plainName } from './allowed-hosts.js'
import { Answers, type ManagementExtras } from './answers.js'
import { ErrorBoundary } from './error-boundary.js'
import { SharedEventFeed } from './event-feed.js'
import { json, type Reply, refusal } from './exchange.js'
import { DASHBOARD_FOLDER, Files } from './files.js'
import type { HostName } from './hosts/host.js'
import { openHost, renew } from './hosts/open.js'
import { MANAGEMENT_LIMITS, type ManagementLimits } from './limits.js'
import { Metrics } from './metrics.js'
import { type ManagementOptions, resolveManagementOptions, serverTls, withoutTls } from './options.js'
import { RequestRouter } from './router.js'
import { TokenAuth } from './token-auth.js'
import type { TransportStatus } from './transport-status.js'

export interface ManagementServer {
  /** The base URL, such as `http://127.0.0.1:7626`. With `tls`, the scheme is `https`. */
  readonly url: string
  readonly port: number
  /** The HTTP server in use: uWebSockets.js or `node:http`. */
  readonly host: HostName
  /**
   * Returns the server's monotonic counters: `requests`, `refused.<code>`, `faults`, `eventsTold` and
   * `subscribersCutOff`. `/cluster/counters` includes them as `management.<name>`.
   */
  counters(): Readonly<Record<string, number>>
  /**
   * Replaces the certificates for new connections. Throws `ERR_SKEIN_INVALID_OPTION` if they are invalid or
   * the server has no `tls`, and `ERR_SKEIN_MANAGEMENT` if they cannot be applied. The old ones then stay in
   * use.
   */
  setTls(tls: CertificateOptions): void
  /** Ends subscriptions and connections, then resolves. The node is unaffected. Idempotent. */
  close(): Promise<void>
}

/**
 * Serves the management endpoints of a node until it has closed. A transport without a cluster has only the
 * dashboard, metrics and health checks.
 *
 * Rejects with `ERR_SKEIN_INVALID_OPTION`, and with `ERR_SKEIN_MANAGEMENT` if the server cannot start; the
 * node is unaffected.
 *
 * ```ts
 * const management = await serveManagement(cluster, { token: process.env.SKEIN_TOKEN })
 * ```
 */
export async function serveManagement(
  cluster: Membership | MessageTransport,
  options: ManagementOptions = {},
): Promise<ManagementServer> {
  const transport = observedOf(cluster)
  return transport === undefined
    ? serveMember(checkMember(cluster), options)
    : serveTransport(transport, options)
}

export async function serveTransport(
  transport: ObservedTransport,
  options: ManagementOptions,
): Promise<ManagementServer> {
  const server = await open(options, MANAGEMENT_LIMITS, {
    answers: (metrics) => new TransportAnswers(transport, metrics, MANAGEMENT_LIMITS.answerAgeMaxMs),
    names: () => [transport.host],
    measured: () => transport,
    dashboard: DASHBOARD_FOLDER,
  })
  transport.watchFailures()
  transport.whenClosed(() => server.close())
  return server
}

async function serveMember(cluster: Membership, options: ManagementOptions): Promise<ManagementServer> {
  const server = await openManagement(controlledMember(cluster), options)
  void cluster.closed.then(() => server.close())
  return server
}

const checkOptionNames = optionsCheck<ManagementExtras>({
  contact: true,
  bootstrap: true,
  join: true,
  node: true,
  names: true,
  dashboard: true,
})

/** Like `serveManagement`, but also works before the node has joined. The caller must close the server. */
export async function openManagement(
  controlled: Controlled,
  given: ManagementOptions = {},
  extras: ManagementExtras = {},
  limits: ManagementLimits = MANAGEMENT_LIMITS,
): Promise<ManagementServer> {
  extras = checkOptionNames(extras)
  if (extras.join !== undefined) extras = { ...extras, join: synchronous(extras.join, 'join') }
  limits = { ...MANAGEMENT_LIMITS, ...checkOptions(limits, Object.keys(MANAGEMENT_LIMITS)) }
  return open(given, limits, {
    answers: (metrics) => new Answers(controlled, extras, metrics, limits.answerAgeMaxMs),
    names: () => {
      const advertised = controlled.cluster()?.self.address.host
      return [...(extras.names?.() ?? []), ...(advertised === undefined ? [] : [advertised])]
    },
    measured: () => extras.node ?? controlled.cluster(),
    dashboard: extras.dashboard ?? DASHBOARD_FOLDER,
  })
}

/** What differs between the servers of a member and of a transport. */
interface ServedNode {
  answers(metrics: Metrics): Answers
  /** The node's own host names. */
  names(): readonly string[]
  measured(): Membership | ObservedTransport | undefined
  readonly dashboard: string
}

async function open(
  given: ManagementOptions,
  limits: ManagementLimits,
  node: ServedNode,
): Promise<ManagementServer> {
  const options = resolveManagementOptions(given)
  const { tls } = options
  if (tls === true)
    throw new InvalidOptionError(
      'tls',
      tls,
      'certificates; true, which reuses those of the node, works only in the options of joinCluster and createTransport',
    )
  // If the name does not resolve, `openHost` reports that.
  const isExposed = await isBeyondLoopback(options.listen.host).catch(() => true)
  const boundary = new ErrorBoundary(options.logger)
  const feed = new SharedEventFeed(limits, boundary)
  const metrics = new Metrics(options.registry)
  const answers = node.answers(metrics)
  const isOwn = (name: string) => node.names().some((own) => plainName(own) === name)
  const router = new RequestRouter({
    allowedHosts: new AllowedHosts(options.listen.host, isExposed, options.allowedHosts, isOwn),
    boundary,
    answers,
    feed,
    limits,
    logger: options.logger,
    auth: new TokenAuth(options.tokens, options.readTokens, isExposed),
    files: new Files(options.dashboard ? node.dashboard : undefined, answers instanceof TransportAnswers),
  })
  const host = await openHost({ ...options, tls }, router, limits)
  // The first scrape then includes the calls before it.
  if (metrics.isAvailable) metrics.measureCalls(node.measured())
  let closing: Promise<void> | undefined
  const { port, name } = host
  return {
    url: `${tls === undefined ? 'http' : 'https'}://${formatAddress({ host: options.listen.host, port })}`,
    port,
    host: name,
    counters: () => router.counters(),
    setTls: (next) => {
      if (tls === undefined) throw withoutTls()
      const checked = serverTls(next, 'tls')
      if (closing === undefined) renew(host, checked)
    },
    close: () => {
      feed.end('the node or its management server has stopped')
      metrics.stop()
      closing ??= host.close()
      return closing
    },
  }
}

const SERVED = [
  '/',
  '/transport',
  '/cluster/calls',
  '/metrics',
  '/health/alive',
  '/health/ready',
  '/health/startup',
  '/openapi.json',
]
const CALLERS_MAX = 256

const NEEDS_A_CLUSTER = refusal(
  501,
  'notInstalled',
  `this route needs a cluster, and this node is a transport without one. It serves ${SERVED.join(', ')}`,
)

/** The endpoint handlers for a transport without a cluster. */
class TransportAnswers extends Answers {
  readonly #transport: ObservedTransport
  readonly #metrics: Metrics

  constructor(transport: ObservedTransport, metrics: Metrics, ageMaxMs: number) {
    const name = { cluster: transport.name, nodeId: transport.label }
    super({ name, cluster: () => undefined, leave: () => {} }, {}, metrics, ageMaxMs)
    this.#transport = transport
    this.#metrics = metrics
  }

  override unserved(path: string): Reply | undefined {
    return SERVED.includes(path) || path.startsWith('/assets/') ? undefined : NEEDS_A_CLUSTER
  }

  override transport(): Reply {
    return this.cached('transport', () => json(200, statusOf(this.#transport)))
  }

  override calls(): Reply {
    return this.cached('calls', () => {
      this.#metrics.measureCalls(this.#transport)
      return json(200, this.#transport.calls())
    })
  }

  override metrics(): Promise<Reply> {
    return this.cached('metrics', () => this.#metrics.reply(this.#transport))
  }

  override ready(): Reply {
    const health = this.#transport.health()
    return json(health.ready ? 200 : 503, health)
  }

  override startup(): Reply {
    if (!this.#transport.isStarting) return json(200, { started: true })
    return json(503, { started: false, why: this.#transport.health().why })
  }
}

function statusOf(transport: ObservedTransport): TransportStatus {
  const { name, label: node } = transport
  const { ready, why } = transport.health()
  const callers = transport.callers()
  const routers = [...transport.routers()].map(([name, reports]) => ({
    name,
    instances: reports.map(({ address, state, problem, calls }) => ({
      address,
      state,
      problem,
      calls: calls?.calls ?? 0,
      errors: calls?.errors ?? 0,
    })),
  }))
  const { calls, atMs } = transport.failingTypes()
  return {
    name,
    node,
    ready,
    ...(why !== undefined && { why }),
    callerCount: callers.length,
    callers: callers.slice(0, CALLERS_MAX),
    routers,
    failingCalls: failingCallsOf([{ nodeId: node, calls }], atMs),
  }
}
