/** The management server of a node, opened between listening and joining, and the bootstrap that finds its seeds there. */
import { Bootstrap, type BootstrapExplanation } from '../bootstrap/bootstrap.js'
import { type ContactAnswer, contactJson, memberContact } from '../bootstrap/contact.js'
import { Credentials } from '../bootstrap/credentials.js'
import { BOOTSTRAP_LIMITS } from '../bootstrap/limits.js'
import { Lookout } from '../bootstrap/lookout.js'
import { type ResolvedBootstrapOptions, resolveBootstrapOptions } from '../bootstrap/options.js'
import { waitingText } from '../bootstrap/waiting.js'
import type { Seeker } from '../cluster/founding/seeker.js'
import type { FindSeeds } from '../cluster/lifecycle/supervisor.js'
import type { Membership } from '../cluster/membership.js'
import { type Address, formatAddress, parseAddress, type UniqueAddress } from '../core/model/address.js'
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
import { isLoopback } from '../options/checks.js'
import { InvalidOptionError } from '../options/invalid-option.js'
import { plainTls, tlsOption } from '../options/network.js'
import { systemClock } from '../time/clock.js'
import { secureContextOptions } from '../transport/tls-options.js'
import type { CertificateOptions, TlsOptions } from '../transport/transport.js'
import type { JoinOptions } from './join-options.js'

type Discovery = ResolvedBootstrapOptions['discovery']
type Publish = Parameters<FindSeeds>[2]

export class NodeManagement {
  readonly #options: JoinOptions
  readonly #management: ManagementOptions
  readonly #checked: ResolvedManagementOptions
  readonly #bootstrap: ResolvedBootstrapOptions | undefined
  readonly #credentials: Credentials
  /** Those that were given last. */
  #tls: TlsOptions | undefined
  #server: ManagementServer | undefined
  #opening: Promise<ManagementServer> | undefined
  #isOver = false
  /** Of the present incarnation of the node. */
  #self: UniqueAddress | undefined
  #search: SeedSearch | undefined
  #lookout: Lookout | undefined
  /** The hosts that discovery named last: other nodes ask this one by one of them. */
  #named: readonly string[] = []

  /** Throws `ERR_SKEIN_INVALID_OPTION` before anything is started. */
  constructor(options: JoinOptions, management: ManagementOptions) {
    this.#options = options
    this.#management = management
    this.#checked = resolveManagementOptions(management, 'management.')
    const bootstrap = options.bootstrap && resolveBootstrapOptions(options.bootstrap)
    this.#bootstrap = bootstrap && { ...bootstrap, discovery: this.#overheard(bootstrap.discovery) }
    const { tls, readTokens } = this.#checked
    this.#credentials = new Credentials(readTokens, bootstrap?.allowPlainHttp)
    if (tls !== undefined) this.#use(tls === true ? tlsOption(options.tls, 'tls') : tls)
  }

  /** The node has new ones. */
  followTls(tls: CertificateOptions): void {
    if (this.#checked.tls === true) this.#use(plainTls(tls))
  }

  /** For the server alone. */
  setTls(tls: CertificateOptions): void {
    if (this.#tls === undefined) throw withoutTls()
    this.#use(serverTls(tls, 'management.tls'))
  }

  #use(tls: TlsOptions): void {
    this.#server?.setTls(tls)
    this.#tls = tls
    if (this.#bootstrap !== undefined) this.#credentials.trust(secureContextOptions(tls))
  }

  #overheard(discovery: Discovery): Discovery {
    return {
      name: discovery.name,
      lookup: async (signal) => {
        const points = await discovery.lookup(signal)
        this.#named = points.map(({ host }) => host)
        return points
      },
      watch: (changed) => discovery.watch?.(changed) ?? (() => {}),
    }
  }

  get discovers(): boolean {
    return this.#bootstrap !== undefined
  }

  /** The server is opened for the first incarnation, and stays; the seeds are looked for by each. */
  readonly findSeeds: FindSeeds = async (node, self, publish, lookFor, seeker) => {
    if (this.#bootstrap !== undefined) this.#refuseHiddenServer(self.address)
    const isFirst = this.#opening === undefined
    this.#stop()
    const search =
      this.#bootstrap && new SeedSearch(this.#bootstrap, this.#options.name, self, publish, this.#credentials)
    this.#self = self
    this.#search = search
    this.#opening ??= this.#open(node)
    const server = await this.#opening
    // Given up meanwhile: whoever does that also closes the server.
    if (this.#isOver || this.#search !== search) return undefined
    if (isFirst) publish({ type: 'managementListening', url: server.url, host: server.host })
    const seeds = await search?.seeds(server.port, node, seeker)
    if (this.#bootstrap !== undefined && !this.#isOver && this.#search === search) {
      const contactPoint = { host: self.address.host, port: server.port }
      const clock = { clock: systemClock, random: Math.random }
      const parts = {
        ...this.#bootstrap,
        self,
        contactPoint,
        ...clock,
        credentials: this.#credentials,
        state: () => node.state,
        found: lookFor,
      }
      this.#lookout = new Lookout(parts)
      this.#lookout.start()
    }
    return seeds
  }

  #stop(): void {
    this.#search?.stop()
    this.#lookout?.stop()
    this.#lookout = undefined
  }

  async #open(node: Membership): Promise<ManagementServer> {
    void node.closed.then(() => {
      this.#isOver = true
      this.#stop()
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
        join: (seeds) => this.#search?.join(seeds) ?? false,
        bootstrap: () => this.#search?.explain(),
        names: () => [...this.#named, (this.#self as UniqueAddress).address.host],
        node,
      },
    )
    this.#server = server
    // New ones may have come while it was opened.
    if (this.#tls !== tls) await catchUp(server, this.#tls!)
    return server
  }

  /** Resolves once there is no server any more; of a node that has closed. */
  async closed(): Promise<void> {
    const server = await this.#opening?.catch(() => undefined)
    await server?.close()
  }

  /** Nodes of one machine may find each other on loopback; others would wait for each other until they give up. */
  #refuseHiddenServer(advertised: Address): void {
    const { listen } = this.#checked
    if (!isLoopback(listen.host) || isLoopback(advertised.host)) return
    const expected = `an address that other machines reach, since bootstrap lets them ask there, and this node is advertised as ${formatAddress(advertised)}`
    throw new InvalidOptionError('management.listen', formatAddress(listen), expected)
  }
}

/** Nobody else could close a server that has failed before it was handed out. */
async function catchUp(server: ManagementServer, tls: TlsOptions): Promise<void> {
  try {
    server.setTls(tls)
  } catch (error) {
    await server.close()
    throw error
  }
}

/** Told of from the moment at which it has been let in, or has founded a cluster: its first members may wait for more. */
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
    // Whoever asked reads the state, and the end of the connection.
    leave: () => void (joinedNode() === undefined ? node.close() : node.leave()).catch(() => {}),
  }
}

/** The bootstrap of one incarnation. */
class SeedSearch {
  readonly #options: ResolvedBootstrapOptions
  readonly #cluster: string
  readonly #self: UniqueAddress
  readonly #publish: Publish
  readonly #credentials: Credentials
  #bootstrap: Bootstrap | undefined

  constructor(
    options: ResolvedBootstrapOptions,
    cluster: string,
    self: UniqueAddress,
    publish: Publish,
    credentials: Credentials,
  ) {
    this.#credentials = credentials
    this.#options = options
    this.#cluster = cluster
    this.#self = self
    this.#publish = publish
  }

  /** `port` is that of the management server. */
  seeds(port: number, node: Membership, seeker: Seeker): Promise<readonly Address[]> {
    return new Promise((resolve, reject) => {
      const bootstrap = new Bootstrap(this.#options, {
        cluster: this.#cluster,
        self: this.#self,
        contactPoint: { host: this.#self.address.host, port },
        credentials: this.#credentials,
        clock: systemClock,
        random: Math.random,
        lastCluster: seeker.lastCluster,
        takePart: seeker.takePart,
        waits: (waiting) =>
          this.#publish({ type: 'bootstrapWaiting', waitsFor: waiting.for, why: waitingText(waiting) }),
        decided: (decision, seeds) => {
          this.#publish({ type: 'bootstrapDecided', decision, seeds })
          resolve(seeds)
        },
        gaveUp: reject,
      })
      this.#bootstrap = bootstrap
      bootstrap.start()
      seeker.onceInside(() => {
        bootstrap.join(this.#seedsIn(node))
        // Not sooner: a founder may have to wait, and those that have named it must not name another meanwhile.
        bootstrap.founded()
      })
    })
  }

  /** Of a node that has just come to a cluster: a founder is alone in it. */
  #seedsIn({ state }: Membership): readonly Address[] {
    const others = state.members.filter(({ uid }) => uid !== this.#self.uid)
    const seeds = others.length === 0 ? [this.#self] : others.slice(0, BOOTSTRAP_LIMITS.membersNamedMax)
    return seeds.map(({ address }) => address)
  }

  stop(): void {
    this.#bootstrap?.stop()
  }

  asked(from: string | undefined): void {
    this.#bootstrap?.asked(from)
  }

  answer(): ContactAnswer | undefined {
    return this.#bootstrap?.answer()
  }

  join(seeds: readonly string[]): boolean {
    const addresses = seeds.flatMap((seed) => parseAddress(seed) ?? [])
    return this.#bootstrap?.join(addresses) ?? false
  }

  explain(): BootstrapExplanation | undefined {
    return this.#bootstrap?.explain()
  }
}
