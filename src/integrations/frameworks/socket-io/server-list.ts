/**
 * Tracks the other Socket.IO servers with one key. The registry lists them, but it reaches a node only some
 * time after the node has joined. A starting server therefore also greets every member, and treats each as a
 * server until it has replied or `greetingTimeoutMs` has passed. Both sides then know each other at once, and
 * early emits are not lost.
 */
import type { Uid } from '../../../base/address.js'
import type { Cluster } from '../../../node/skein-node.js'
import type { Offer } from '../../../services/topics/registry.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'
import { canAnswer } from '../presence.js'
import { encodePacket } from './packet-codec.js'
import { MessageType } from './protocol.js'

interface Servers {
  /** Includes unreachable servers. Their messages stay queued, so a short partition loses nothing. */
  readonly all: readonly Uid[]
  /** The servers that can be expected to respond. */
  readonly answering: ReadonlySet<Uid>
}

export class ServerList {
  /** Unanswered greetings. Each resolves with whether the member runs a server, and never rejects. */
  readonly greetings = new Map<Uid, Promise<boolean>>()
  /** Servers known only from a greeting, with the timer that expires them. */
  readonly #unregistered = new Map<Uid, NodeJS.Timeout>()
  #cached: (Servers & { readonly offers: readonly Offer[] }) | undefined

  constructor(
    private readonly cluster: Cluster,
    private readonly topic: string,
    private readonly onChange: () => void,
  ) {}

  /** Registers this server and greets the members. Returns the cleanup functions. */
  open(): (() => void)[] {
    const { cluster, topic } = this
    const cleanups = [
      cluster.registry.register(topic),
      cluster.registry.subscribe(topic, this.onChange),
      // A server can be created before its node has joined, and outlives a rejoin.
      cluster.on('memberUp', ({ member }) => member.uid === cluster.self.uid && this.#greetAll(), {}),
      cluster.beforeExit(async () => void (await Promise.all(this.greetings.values()))),
    ]
    this.#greetAll()
    return cleanups
  }

  get current(): Servers {
    const offers = this.cluster.registry.find(this.topic)
    if (this.#cached?.offers === offers) return this.#cached
    const registered = offers.map(({ member }) => member.uid)
    for (const uid of registered) this.#forgetUnregistered(uid)
    const uids = new Set([...registered, ...this.#unregistered.keys(), ...this.greetings.keys()])
    const { self, members } = this.cluster.state
    const others = members.filter(({ uid, status }) => uids.has(uid) && uid !== self.uid && status !== 'down')
    const answering = new Set(others.filter(canAnswer).map(({ uid }) => uid))
    this.#cached = { offers, all: others.map(({ uid }) => uid), answering }
    return this.#cached
  }

  /** Counts a member as a server until its registration arrives. */
  add(uid: Uid): void {
    this.#forgetUnregistered(uid)
    if (!this.#isRegistered(uid))
      this.#unregistered.set(uid, setTimeout(() => this.remove(uid), LIMITS.registrationMs).unref())
    this.#cached = undefined
  }

  /** Undoes `add`. A registered server stays until its registration is withdrawn. */
  remove(uid: Uid): void {
    this.#forgetUnregistered(uid)
    this.#cached = undefined
    this.onChange()
  }

  #forgetUnregistered(uid: Uid): void {
    clearTimeout(this.#unregistered.get(uid))
    this.#unregistered.delete(uid)
  }

  #isRegistered(uid: Uid): boolean {
    return this.cluster.registry.find(this.topic).some(({ member }) => member.uid === uid)
  }

  #greetAll(): void {
    const { self, members } = this.cluster.state
    for (const { uid } of members.filter(canAnswer))
      if (uid !== self.uid && !this.greetings.has(uid)) this.#greet(uid)
    this.#cached = undefined
  }

  #greet(uid: Uid): void {
    const isServer = this.cluster
      .request(uid, this.topic, encodePacket([MessageType.GREETING, '']), {
        timeoutMs: LIMITS.greetingTimeoutMs,
      })
      .then(
        () => true,
        () => this.#isRegistered(uid) || this.#unregistered.has(uid),
      )
    // A registered server is greeted only so that it learns of this one. Its messages need not be held.
    if (this.#isRegistered(uid)) return
    this.greetings.set(uid, isServer)
    // The held messages are later callbacks of the same promise, so no direct send can overtake them.
    void isServer.then((result) => {
      this.greetings.delete(uid)
      if (result) this.add(uid)
      else this.remove(uid)
    })
  }
}
