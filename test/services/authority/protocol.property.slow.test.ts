/**
 * The pure machine against an adversary. Each node is shown arbitrary members, as if every verdict of the
 * failure detector could be wrong. Messages are lost, repeated and reordered. Nodes pause, and crash before
 * a sync, and change their lease time. The seed decides on fast failover, on witnesses, on volatile voters, and on a
 * stored record under the basic rules.
 */
import { expect, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import type { Member } from '../../../src/membership/model/model.js'
import {
  decodeMessage,
  decodeState,
  decodeStatus,
  encode,
  encodeState,
} from '../../../src/services/authority/codec.js'
import { AuthorityMachine } from '../../../src/services/authority/protocol/machine.js'
import type {
  AuthorityEffect,
  AuthorityInput,
  AuthoritySettings,
} from '../../../src/services/authority/protocol/machine-io.js'
import { MAJORITY } from '../../../src/services/authority/protocol/quorum.js'
import {
  type AuthorityRecord,
  compareRecords,
  holdersOf,
} from '../../../src/services/authority/protocol/record.js'
import { ECHO_MS } from '../../../src/services/authority/protocol/timing.js'
import { uidOf } from '../../support/members.js'

const LEASE_MS = 1000
const LIMIT_MS = 2 * ECHO_MS

interface Host {
  readonly index: number
  /** The rate of its clock. */
  readonly rate: number
  readonly isDurable: boolean
  disk: Uint8Array
  pausedUntilMs: number
  /** Its disk refuses the index, and maybe its votes too. */
  diskFault?: 'index' | 'all' | undefined
  /** It was dropped as a holder, and has not aborted its work since. */
  mustAbort: boolean
  self: Member
  machine: AuthorityMachine
  timer?: { cancel(): void }
  thread: ControlThread
}

/** What a control thread keeps (W2), on its host's clock. It runs during the host's pauses. */
class ControlThread {
  plan: Extract<AuthorityEffect, { type: 'ping' }> | undefined
  readonly #peers = new Map<string, { echoedAtMs: number; runSinceMs: number; answeredAtMs: number }>()

  peer(uid: string) {
    const never = Number.NEGATIVE_INFINITY
    if (!this.#peers.has(uid))
      this.#peers.set(uid, { echoedAtMs: never, runSinceMs: never, answeredAtMs: never })
    return this.#peers.get(uid)!
  }
}

class World {
  readonly clock = new VirtualClock()
  readonly random: () => number
  readonly hosts: readonly Host[]
  readonly commits: AuthorityRecord[] = []
  readonly faults: string[] = []
  isHostile = false
  /** Each increment changes the lease time that the nodes ask for. */
  retunes = 0
  /** The hosts whose pings are lost. */
  muted: readonly Host[] = []
  /** How often echoes kept a lease beyond its grant. */
  witnessedSteps = 0
  #incarnations = 0
  readonly #callers: { readonly host: Host; readonly machine: AuthorityMachine }[] = []
  readonly #coordinators = new Map<number, string>()
  #newest: AuthorityRecord | undefined

  constructor(private readonly seed: number) {
    this.random = createRandom(seed)
    // With seven nodes, the four volatile ones are a majority (V1, V3).
    this.hosts = Array.from({ length: seed % 5 === 0 ? 7 : 1 + (seed % 5) }, (_, index) => {
      const isDurable = seed % 5 !== 0 || index % 2 === 1
      const disk = encodeState({
        id: `v${index}`,
        promisedTerm: 0,
        promisedTo: '',
        discarded: [],
        cluster: 'c',
      })
      const rate = (1 + 0.019 * this.random()) * (1 + (this.random() < 0.5 ? this.#slew : -this.#slew))
      return { index, isDurable, disk, rate, ...this.#process({ index, isDurable, disk }) }
    })
    this.#ping()
  }

  /** The seeds without echoes stand for nodes without the addon, whose clocks may be slewed. */
  get #slew(): number {
    return this.seed % 6 === 1 ? 1 / 12 : 0
  }

  #ping(): void {
    const timeAt = ({ rate }: Host) => this.clock.nowMs() * rate
    for (const host of this.hosts) {
      const [{ thread, self, machine }, sentAtMs] = [host, timeAt(host)]
      if (thread.plan === undefined || sentAtMs < thread.plan.fromMs || this.muted.includes(host)) continue
      const onEcho = (uid: string) => {
        const peer = thread.peer(uid)
        if (timeAt(host) >= peer.echoedAtMs + ECHO_MS) peer.runSinceMs = timeAt(host)
        peer.echoedAtMs = Math.max(peer.echoedAtMs, sentAtMs)
      }
      for (const witness of this.hosts.filter((one) =>
        thread.plan!.witnesses.some(({ uid }) => uid === one.self.uid),
      ))
        this.#later(witness, () => {
          const { uid } = witness.self
          witness.thread.peer(self.uid).answeredAtMs = timeAt(witness)
          this.#later(host, () => onEcho(uid), machine)
        })
    }
    this.clock.schedule(LEASE_MS / 2, () => this.#ping())
  }

  /** Restarts all nodes from files that have only the basic layer of their record, like those of release 0.3.0. */
  restartUnderBasicRules(): void {
    for (const host of this.hosts) {
      const { full: _, ...file } = JSON.parse(Buffer.from(host.disk).toString())
      host.disk = Buffer.from(JSON.stringify(file))
      this.restart(host)
    }
  }

  restart(host: Host): void {
    Object.assign(host, this.#process(host))
  }

  /** The host sees `others` as reachable members, and some of the rest as unreachable ones. */
  show(host: Host, others: readonly Host[], unreachable: readonly Host[] = []): void {
    const members = this.hosts.flatMap((one): Member | [] => {
      if (one === host || others.includes(one)) return one.self
      return unreachable.includes(one) ? { ...one.self, reachability: 'unreachable' } : []
    })
    this.#step(host, { type: 'view', view: { self: host.self, members } })
  }

  hasLease({ machine, rate }: Host): boolean {
    return this.clock.nowMs() * rate < machine.follower.lease.untilMs
  }

  #process({ index, isDurable, disk }: Pick<Host, 'index' | 'isDurable' | 'disk'>) {
    const upNumber = ++this.#incarnations
    const thread = new ControlThread()
    const read = (uids: readonly string[]) =>
      uids.map((uid) => {
        const { answeredAtMs, ...echo } = thread.peer(uid)
        return { ...echo, answeredMs: this.clock.nowMs() * this.hosts[index]!.rate - answeredAtMs }
      })
    // In every sixth seed the members differ, as during an upgrade (W6).
    const hasEchoes = this.seed % 6 !== 1 && (this.seed % 6 !== 2 || upNumber % 7 !== 0)
    const settings: AuthoritySettings = {
      echoes: hasEchoes ? { limitMs: LIMIT_MS, read, hasFrozen: () => this.random() < 0.5 } : undefined,
      rule: MAJORITY,
      isDurable,
      hasArbiter: false,
      // In every fourth seed the members differ, as during an upgrade (R7).
      hasFastFailover: this.seed % 2 === 0 && (this.seed % 4 === 0 || upNumber % 4 !== 0),
      isIndexBehind: () => this.hosts[index]?.diskFault !== undefined,
      lacksMemory: false,
      slew: this.#slew,
      diskPast: () => ({}),
      formation: {
        firstStart: () => ({
          isAllowed: true,
          missingSeeds: [],
          isForced: false,
        }),
        // The members can disagree on this during an upgrade.
        countsOnlyDisks: () => (upNumber + this.retunes) % 3 !== 0,
        countedAmong: (members) => members,
        // A firewall can refuse connections to a node that is running. That ends only a volatile voter (A7b).
        absenceOf: () => ({ refusedForMs: this.seed % 5 === 0 ? undefined : 60_000, isUndiscovered: false }),
        isSeed: () => true,
      },
      leaseMs: () => LEASE_MS * (1 + ((upNumber + this.retunes) % 3) / 2),
      longLeaseMs: () => 2 * LEASE_MS,
      termMin: () => 1,
      isOwnCluster: () => true,
    }
    const identity = {
      uid: uidOf(upNumber),
      nodeId: `n${index}`,
      address: { host: 'h', port: index + 1 },
    }
    const rest = { roles: [], appVersion: '', metadata: {}, metadataVersion: 0 }
    const self: Member = { ...identity, ...rest, upNumber, status: 'up', reachability: 'reachable' }
    return {
      self,
      machine: new AuthorityMachine(settings, decodeState(disk)!),
      thread,
      pausedUntilMs: 0,
      mustAbort: false,
    }
  }

  #step(host: Host, ...inputs: AuthorityInput[]): void {
    const { machine, rate } = host
    const pausedMs = host.pausedUntilMs - this.clock.nowMs()
    if (pausedMs > 0)
      return void this.clock.schedule(pausedMs, () => host.machine === machine && this.#step(host, ...inputs))
    for (const effect of machine.handle(inputs, this.clock.nowMs() * rate)) this.#apply(host, effect)
    host.timer?.cancel()
    const delayMs = Math.ceil(machine.nextDeadline() / rate - this.clock.nowMs())
    if (Number.isFinite(delayMs))
      host.timer = this.clock.schedule(Math.max(1, delayMs), () => this.#step(host))
    const holders = this.#newest === undefined ? [] : holdersOf(this.#newest).map(({ uid }) => uid)
    for (const one of this.hosts) {
      const { nodeId, uid } = one.self
      if (!holders.includes(uid)) one.mustAbort ||= one.machine.follower.lease.abortAtMs !== undefined
      if (!this.hasLease(one)) continue
      const { requestedAtMs, leaseMs } = one.machine.follower.lease.grant!
      const isWitnessed = this.clock.nowMs() * one.rate > requestedAtMs + leaseMs
      this.witnessedSteps += Number(isWitnessed)
      if (!holders.includes(uid))
        this.faults.push(`${nodeId} has a lease, but is no holder in the newest record`)
      else if (one.mustAbort) this.faults.push(`${nodeId} was dropped, and resumes its work`)
      else if (!isWitnessed && leaseMs > this.#newest!.leaseMs)
        this.faults.push(`${nodeId} has a lease that is longer than the newest record allows`)
    }
  }

  /** Runs `task` after a delay, unless the process has ended by then. */
  #later(host: Host, task: () => void, machine = host.machine): void {
    const delayMs = this.random() * (this.isHostile && this.random() < 0.1 ? 3 * LEASE_MS : 10)
    this.clock.schedule(1 + delayMs, () => host.machine === machine && task())
  }

  #deliver(host: Host | undefined, input: AuthorityInput, machine = host?.machine): void {
    const copies = this.isHostile ? Math.floor(0.9 + 1.2 * this.random()) : 1
    for (let copy = 0; host !== undefined && copy < copies; copy++)
      this.#later(host, () => this.#step(host, input), machine)
  }

  #apply(host: Host, effect: AuthorityEffect): void {
    const from = host.self.uid
    if (effect.type === 'send') {
      const { message } = effect
      const committed =
        message.type === 'grant' ? this.commits.findLast(({ term }) => term === message.term) : undefined
      if (committed?.revocations?.some(({ uid }) => uid === effect.to))
        this.faults.push(`${effect.to} is revoked, and gets a lease`)
      const ticket = this.#callers.push({ host, machine: host.machine }) - 1
      const to = this.hosts.find(({ self }) => self.uid === effect.to)
      this.#deliver(to, { type: 'message', from, ticket, message: decodeMessage(encode(message))! })
    } else if (effect.type === 'reply' && effect.status !== undefined) {
      const caller = this.#callers[effect.ticket]!
      const { status } = effect
      this.#deliver(
        caller.host,
        { type: 'status', from, status: decodeStatus(encode(status))! },
        caller.machine,
      )
    } else if (effect.type === 'store')
      this.#later(host, () => {
        const isWritten = host.diskFault !== 'all' && (!this.isHostile || this.random() < 0.9)
        if (isWritten) host.disk = encodeState({ ...effect.state, cluster: 'c' })
        this.#step(host, { type: 'stored', isWritten })
      })
    else if (effect.type === 'copyIndex')
      this.#later(host, () =>
        this.#step(host, {
          type: 'indexCopied',
          record: effect.record,
          isCopied: !this.isHostile || this.random() < 0.7,
        }),
      )
    else if (effect.type === 'ping') host.thread.plan = effect
    else if (effect.type === 'committed') this.#committed(from, effect.record)
    else if (effect.type === 'leaseLost') host.mustAbort = false
  }

  #committed(coordinator: string, record: AuthorityRecord): void {
    const isHolderIn = (one: AuthorityRecord, uid: string) =>
      holdersOf(one).some((holder) => holder.uid === uid)
    const before = this.commits.filter(({ term }) => term === record.term)
    for (const { uid } of holdersOf(record))
      if (before.some((one) => isHolderIn(one, uid)) && !isHolderIn(before.at(-1)!, uid))
        this.faults.push(`${uid} was dropped, and returns within term ${record.term}`)
    this.commits.push(record)
    if ((this.#coordinators.get(record.term) ?? coordinator) !== coordinator)
      this.faults.push(`term ${record.term} has two coordinators`)
    this.#coordinators.set(record.term, coordinator)
    if (this.#newest === undefined || compareRecords(record, this.#newest) > 0) this.#newest = record
  }
}

const SEEDS = Number(process.env['SKEIN_AUTHORITY_SEEDS'] ?? 15)

test('every lease holder is in the newest record, there is one history, and all get leases again', () => {
  const commits: AuthorityRecord[] = []
  let witnessedSteps = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = new World(seed)
    const { hosts, random, clock } = world
    const reunite = (forMs: number) => {
      for (const host of hosts) world.show(host, hosts)
      clock.runFor(forMs)
      expect(hosts.filter((host) => !world.hasLease(host)).length, `seed ${seed}`).toBe(0)
    }
    reunite(LEASE_MS)
    if (seed % 3 === 0 && seed % 5 !== 0) world.restartUnderBasicRules()
    world.isHostile = true
    for (let change = 0; change < 40; change++) {
      for (const host of hosts) {
        if (host.isDurable && random() < 0.1) world.restart(host)
        if (host.isDurable && random() < 0.3)
          host.diskFault = (['index', 'all'] as const)[Math.floor(random() * 6)]
        if (host.pausedUntilMs < clock.nowMs() && random() < 0.1)
          host.pausedUntilMs = clock.nowMs() + Math.ceil(random() * 4 * LEASE_MS)
      }
      if (random() < 0.5) world.retunes += 1
      const [side, listed] = [hosts.filter(() => random() < 0.6), hosts.filter(() => random() < 0.5)]
      for (const host of side) world.show(host, side, listed)
      if (random() < 0.3) world.muted = hosts.filter(() => random() < 0.4)
      clock.runFor(random() ** 4 * 1.5 * LIMIT_MS)
    }
    world.isHostile = false
    for (const host of hosts) host.diskFault = undefined
    reunite(12 * LEASE_MS)
    expect(world.faults.slice(0, 1), `seed ${seed}`).toEqual([])
    expect(new Set(world.commits.map(({ history }) => history.id)).size, `seed ${seed}`).toBe(1)
    commits.push(...world.commits)
    witnessedSteps += world.witnessedSteps
  }
  expect(witnessedSteps).toBeGreaterThan(0)
  const reached = {
    'a voter is dropped': ({ voters, previous = [] }: AuthorityRecord) => voters.length < previous.length,
    'a holder is revoked': ({ revocations }: AuthorityRecord) => revocations !== undefined,
    'a holder has no vote': ({ voters, holders = [] }: AuthorityRecord) => holders.length > voters.length,
    'a voter has no lease': ({ voters, holders = voters }: AuthorityRecord) => holders.length < voters.length,
    'the witnesses change': ({ witnesses = [] }: AuthorityRecord) => witnesses.length > 1,
    'the rules change': ({ previous, rules, previousRules }: AuthorityRecord) =>
      previous && rules !== previousRules,
  }
  for (const [name, holds] of Object.entries(reached)) expect(commits.some(holds), name).toBe(true)
})
