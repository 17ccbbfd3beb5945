/** The management server of a node: HTTP and WebSocket, for people, probes and other nodes. */
import type { Membership } from '../../cluster/membership.js'
import { formatAddress } from '../../core/model/address.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { spellingOf } from '../../options/spelling.js'
import type { CertificateOptions } from '../../transport/transport.js'
import type { Controlled } from '../control-socket/commands.js'
import { Outsider } from '../control-socket/outsider.js'
import { AllowedHosts, plainName } from './allowed-hosts.js'
import { Answers, type ManagementExtras } from './answers.js'
import { Authority } from './authority.js'
import { SharedEventFeed } from './event-feed.js'
import { DASHBOARD_FOLDER, Files } from './files.js'
import type { HostName } from './hosts/host.js'
import { openHost, renew } from './hosts/open.js'
import { MANAGEMENT_LIMITS, type ManagementLimits } from './limits.js'
import { Metrics } from './metrics.js'
import { Mishaps } from './mishaps.js'
import { type ManagementOptions, resolveManagementOptions, serverTls, withoutTls } from './options.js'
import { RequestRouter } from './reception.js'

export interface ManagementServer {
  /** Where it listens, as in `http://127.0.0.1:7626`; with `tls` it begins with `https`. */
  readonly url: string
  readonly port: number
  /** What serves: the package uWebSockets.js, or Node's own server. */
  readonly host: HostName
  /**
   * Of this server, monotonic: `requests`, `refused.<code>`, `faults`, `eventsTold`, `subscribersCutOff`. `/cluster/counters` has them too, as
   * `management.<name>`.
   */
  counters(): Readonly<Record<string, number>>
  /**
   * New certificates, for connections from now on; those that stand stay. Throws `ERR_SKEIN_INVALID_OPTION`, also where the server was made without
   * `tls`, or `ERR_SKEIN_MANAGEMENT`; then the old ones stay.
   */
  setTls(tls: CertificateOptions): void
  /** Ends subscriptions and connections, then resolves. The node is unaffected. Idempotent. */
  close(): Promise<void>
}

/**
 * Serves the management endpoints of a node until it has closed.
 *
 * Rejects with `ERR_SKEIN_INVALID_OPTION`, and with `ERR_SKEIN_MANAGEMENT` when there can be no server; the node is unaffected.
 *
 * ```ts
 * const management = await serveManagement(cluster, { token: process.env.SKEIN_TOKEN })
 * ```
 */
export async function serveManagement(
  cluster: Membership,
  options: ManagementOptions = {},
): Promise<ManagementServer> {
  const outsider = new Outsider(cluster, { hasStarted: true })
  const server = await openManagement(
    {
      name: { cluster: cluster.state.cluster, nodeId: cluster.self.nodeId },
      cluster: () => cluster,
      outsider: () => outsider,
      // Whoever asked reads the state, and the end of the connection.
      leave: () => void cluster.leave().catch(() => {}),
    },
    options,
  )
  void cluster.closed.then(() => server.close())
  return server
}

const spelling = spellingOf<ManagementExtras>({
  contact: true,
  bootstrap: true,
  join: true,
  node: true,
  names: true,
  dashboard: true,
})

/** For a node that may still have to join: whoever opens it closes it after the node. */
export async function openManagement(
  controlled: Controlled,
  given: ManagementOptions = {},
  extras: ManagementExtras = {},
  limits: ManagementLimits = MANAGEMENT_LIMITS,
): Promise<ManagementServer> {
  spelling(extras)
  const options = resolveManagementOptions(given)
  const { tls } = options
  if (tls === true)
    throw new InvalidOptionError(
      'tls',
      tls,
      'certificates: true, for those of the node, goes with joinCluster',
    )
  const mishaps = new Mishaps(options.logger)
  const feed = new SharedEventFeed(limits, mishaps)
  const metrics = new Metrics(options.registry)
  const answers = new Answers(controlled, extras, metrics, limits.answerAgeMaxMs)
  const isOwn = (name: string) => {
    const advertised = controlled.cluster()?.self.address.host
    const names = [...(extras.names?.() ?? []), ...(advertised === undefined ? [] : [advertised])]
    return names.some((own) => plainName(own) === name)
  }
  const reception = new RequestRouter({
    allowedHosts: new AllowedHosts(options.listen.host, options.allowedHosts, isOwn),
    mishaps,
    answers,
    feed,
    limits,
    logger: options.logger,
    authority: new Authority(options.tokens, options.readTokens),
    files: new Files(options.dashboard ? (extras.dashboard ?? DASHBOARD_FOLDER) : undefined),
  })
  const host = await openHost({ ...options, tls }, reception, limits)
  let closing: Promise<void> | undefined
  const { port, name } = host
  return {
    url: `${tls === undefined ? 'http' : 'https'}://${formatAddress({ host: options.listen.host, port })}`,
    port,
    host: name,
    counters: () => reception.counters(),
    setTls: (next) => {
      if (tls === undefined) throw withoutTls()
      const checked = serverTls(next, 'tls')
      if (closing === undefined) renew(host, checked)
    },
    close: () => {
      feed.end('the node has ended, or no longer tells')
      metrics.stop()
      closing ??= host.close()
      return closing
    },
  }
}
