/** Runs a node's management server, which opens before the join, and the bootstrap that depends on it. */

import { type Address, formatAddress, parseAddress, type UniqueAddress } from '../base/address.js'
import { isLoopback } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import { systemClock } from '../base/time/clock.js'
import { CertificateMonitor } from '../cluster/diagnostics/certificate-monitor.js'
import type { FindSeeds } from '../cluster/lifecycle/supervisor.js'
import type { Membership } from '../cluster/membership.js'
import { Bootstrap } from '../discovery/bootstrap/bootstrap.js'
import { type ContactAnswer, contactJson, memberContact } from '../discovery/bootstrap/contact.js'
import { Credentials } from '../discovery/bootstrap/credentials.js'
import { BOOTSTRAP_LIMITS } from '../discovery/bootstrap/limits.js'
import { type ResolvedBootstrapOptions, resolveBootstrapOptions } from '../discovery/bootstrap/options.js'
import { PeriodicDiscovery } from '../discovery/bootstrap/periodic-discovery.js'
import { waitingText } from '../discovery/bootstrap/waiting.js'
import type { Controlled } from '../operate/control-socket/commands.js'
import { Outsider } from '../operate/control-socket/outsider.js'
import {
  type ManagementOptions,
  type ResolvedManagementOptions,
  resolveManagementOptions,
  serverTls,
  withoutTls,
} from '../operate/management/options.js'
import { type ManagementServer, openManagement } from '../operate/management/server.js'
import { plainTls, tlsOption } from '../transport/network-options.js'
import { secureContextOptions } from '../transport/tls-options.js'
import type { CertificateOptions, TlsOptions } from '../transport/transport.js'
import type { JoinOptions } from './join-options.js'

type Discovery = ResolvedBootstrapOptions['discovery']
type Publish = Parameters<FindSeeds>[2]

export class NodeManagement {
  readonly #options: JoinOptions
  readonly #management: ManagementOptions
  readonly #resolved: ResolvedManagementOptions
  readonly #bootstrap: ResolvedBootstrapOptions | undefined
  readonly #credentials: Credentials
  /** The server's current certificates. */
  #tls: TlsOptions | undefined
  #server: ManagementServer | undefined
  #opening: Promise<ManagementServer> | undefined
  /** Set if the server has its own certificate. The node monitors a shared one. */
  #certificate: CertificateMonitor | undefined
  #publish: Publish = () => {}
  #isNodeClosed = false
  /** The address of the current incarnation. */
  #self: UniqueAddress | undefined
  /** The current incarnation's search for seeds. */
  #search: Bootstrap | undefined
  #periodic: PeriodicDiscovery | undefined
  /** The hosts from the latest discovery lookup. Other nodes may use one of them to address this server. */
  #discoveredHosts: readonly string[] = []

  /** Throws `ERR_SKEIN_INVALID_OPTION` before anything is started. */
  constructor(options: JoinOptions, management: ManagementOptions) {
    this.#options = options
    this.#management = management
    this.#resolved = resolveManagementOptions(management, 'management.')
    const bootstrap = options.bootstrap && resolveBootstrapOptions(options.bootstrap)
    this.#bootstrap = bootstrap && { ...bootstrap, discovery: this.#recordingHosts(bootstrap.discovery) }
    const { tls, readTokens } = this.#resolved
    this.#credentials = new Credentials(readTokens, bootstrap?.allowPlainHttp)
    if (tls !== undefined) this.#applyTls(tls === true ? tlsOption(options.tls, 'tls') : tls)
    if (typeof tls === 'object') this.#certificate = this.#monitor(tls)
  }

  /** Applies the node's new certificates, if the server shares them. */
  followTls(tls: CertificateOptions): void {
    if (this.#resolved.tls !== true) return
    this.#applyTls(plainTls(tls))
    this.#certificate?.stop()
    this.#certificate = undefined
  }

  /** Replaces only the server's certificates. */
  setTls(tls: CertificateOptions): void {
    if (this.#tls === undefined) throw withoutTls()
    const monitor = this.#certificate ?? this.#monitor(this.#tls)
    monitor.replace(serverTls(tls, 'management.tls'), (next) => this.#applyTls(next))
    this.#certificate = monitor
    if (this.#opening !== undefined && !this.#isNodeClosed) monitor.start()
  }

  #monitor(tls: TlsOptions): CertificateMonitor {
    return new CertificateMonitor(tls, {
      of: 'management',
      host: undefined,
      clock: systemClock,
      publish: (event) => this.#publish(event),
    })
  }

  #applyTls(tls: TlsOptions): void {
    this.#server?.setTls(tls)
    this.#tls = tls
    if (this.#bootstrap !== undefined) this.#credentials.trust(secureContextOptions(tls))
  }

  #recordingHosts(discovery: Discovery): Discovery {
    return {
      name: discovery.name,
      lookup: async (signal) => {
        const points = await discovery.lookup(signal)
        this.#discoveredHosts = points.map(({ host }) => host)
        return points
      },
      watch: (changed) => discovery.watch?.(changed) ?? (() => {}),
    }
  }

  get requiredContactPoints(): number | undefined {
    return this.#bootstrap?.requiredContactPoints
  }

  /**
   * Called for each incarnation. Only the first call opens the server. With `bootstrap`, it then searches for
   * seeds, and afterwards starts periodic discovery. Without it, it returns undefined.
   */
  readonly findSeeds: FindSeeds = async (node, self, publish, lookFor, seeker) => {
    if (this.#bootstrap !== undefined) this.#refuseLoopbackServer(self.address)
    const isFirst = this.#opening === undefined
    this.#stopDiscovery()
    this.#search = undefined
    this.#self = self
    this.#publish = publish
    this.#opening ??= this.#open(node)
    const server = await this.#opening
    const options = this.#bootstrap
    const isAbandoned = () => this.#isNodeClosed || (options !== undefined && this.#self !== self)
    // The join was abandoned in the meantime. The server closes with the node.
    if (isAbandoned()) return undefined
    if (isFirst) publish({ type: 'managementListening', url: server.url, host: server.host })
    if (options === undefined) return undefined
    const parts = {
      self,
      contactPoint: { host: self.address.host, port: server.port },
      credentials: this.#credentials,
      clock: systemClock,
      random: Math.random,
    }
    const seeds = await new Promise<readonly Address[]>((resolve, reject) => {
      const search = new Bootstrap(options, {
        ...parts,
        cluster: this.#options.name,
        remembered: seeker.remembered,
        discovered: seeker.discovered,
        waits: (waiting) =>
          publish({ type: 'bootstrapWaiting', waitsFor: waiting.for, why: waitingText(waiting) }),
        decided: (decision, seeds) => {
          publish({ type: 'bootstrapDecided', decision, seeds })
          if (decision === 'found') seeker.found()
          resolve(seeds)
        },
        gaveUp: reject,
      })
      this.#search = search
      search.start()
      seeker.onceInside(() => search.join(seedsIn(node, self)))
    })
    if (isAbandoned()) return seeds
    this.#periodic = new PeriodicDiscovery({
      ...options,
      ...parts,
      state: () => node.state,
      found: lookFor,
      missing: seeker.missing,
      undiscovered: seeker.undiscovered,
    })
    this.#periodic.start()
    return seeds
  }

  #stopDiscovery(): void {
    this.#search?.stop()
    this.#periodic?.stop()
    this.#periodic = undefined
  }

  async #open(node: Membership): Promise<ManagementServer> {
    this.#certificate?.start()
    void node.closed.then(() => {
      this.#certificate?.stop()
      this.#isNodeClosed = true
      this.#stopDiscovery()
      return this.closed()
    })
    const { name, logger } = this.#options
    const outsider = () => ({
      cluster: name,
      ...(this.#self as UniqueAddress),
      members: [],
      mayFound: false,
      founder: undefined,
    })
    const answer = (): ContactAnswer => memberContact(node.state) ?? this.#search?.answer() ?? outsider()
    const tls = this.#tls
    const server = await openManagement(
      controlled(name, node),
      { logger, ...this.#management, tls },
      {
        contact: (from) => {
          this.#search?.asked(from)
          return contactJson(answer())
        },
        join: (seeds) => this.#search?.join(seeds.flatMap((seed) => parseAddress(seed) ?? [])) ?? false,
        bootstrap: () => this.#search?.explain(),
        names: () => [...this.#discoveredHosts, (this.#self as UniqueAddress).address.host],
        node,
      },
    )
    this.#server = server
    // The certificates may have changed while the server was opening.
    if (this.#tls !== tls) await setTlsOrClose(server, this.#tls!)
    return server
  }

  /** Closes the server. Called once the node has closed. */
  async closed(): Promise<void> {
    const server = await this.#opening?.catch(() => undefined)
    await server?.close()
  }

  /**
   * Rejects a loopback-only server on a node that advertises a remote address: bootstrap could not finish.
   */
  #refuseLoopbackServer(advertised: Address): void {
    const { listen } = this.#resolved
    if (!isLoopback(listen.host) || isLoopback(advertised.host)) return
    const expected = `an address that other machines reach, because bootstrap connects to it and this node is advertised as ${formatAddress(advertised)}`
    throw new InvalidOptionError('management.listen', formatAddress(listen), expected)
  }
}

/** Applies certificates to a new server. Closes it on failure, because no caller holds it yet. */
async function setTlsOrClose(server: ManagementServer, tls: TlsOptions): Promise<void> {
  try {
    server.setTls(tls)
  } catch (error) {
    await server.close()
    throw error
  }
}

/**
 * Exposes the node to operators as soon as it is in the member list, even while it waits for `minMembers`.
 */
function controlled(cluster: string, node: Membership): Controlled {
  const outsider = new Outsider(node, { hasStarted: true })
  const isMember = (): boolean => node.state.members.includes(node.self)
  let joined = false
  const joinedNode = () => {
    joined ||= isMember()
    return joined ? node : undefined
  }
  return {
    name: { cluster, nodeId: node.self.nodeId },
    cluster: joinedNode,
    outsider: () => outsider,
    // Errors are ignored: the operator sees the outcome in the state, and when the connection closes.
    leave: () => void (joinedNode() === undefined ? node.close() : node.leave()).catch(() => {}),
  }
}

/** The seeds of a node that has just joined or founded a cluster. A founder has no other members. */
function seedsIn({ state }: Membership, self: UniqueAddress): readonly Address[] {
  const others = state.members.filter(({ uid }) => uid !== self.uid)
  const seeds = others.length === 0 ? [self] : others.slice(0, BOOTSTRAP_LIMITS.membersNamedMax)
  return seeds.map(({ address }) => address)
}
