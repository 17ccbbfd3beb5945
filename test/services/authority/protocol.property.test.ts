/**
 * The pure machine against an adversary. Each node is shown arbitrary members, as if every verdict of the
 * failure detector could be wrong. Messages are lost, repeated and reordered, and nodes crash before a sync.
 */
import { expect, test } from 'vitest'
import type { Member } from '../../../src/core/model/model.js'
import { decodeMessage, decodeStatus, encode } from '../../../src/services/authority/codec.js'
import { AuthorityMachine } from '../../../src/services/authority/protocol/machine.js'
import type {
  AuthorityEffect,
  AuthorityInput,
  AuthoritySettings,
  VoterState,
} from '../../../src/services/authority/protocol/machine-io.js'
import { MAJORITY } from '../../../src/services/authority/protocol/quorum.js'
import {
  type AuthorityRecord,
  compareRecords,
  holdersOf,
} from '../../../src/services/authority/protocol/record.js'
import { createRandom } from '../../../src/time/random.js'
import { VirtualClock } from '../../../src/time/virtual-clock.js'

const LEASE_MS = 1000

interface Host {
  readonly index: number
  /** The rate of its clock. */
  readonly rate: number
  disk: VoterState
  self: Member
  machine: AuthorityMachine
  timer?: { cancel(): void }
}

class World {
  readonly clock = new VirtualClock()
  readonly random: () => number
  readonly hosts: readonly Host[]
  readonly commits: AuthorityRecord[] = []
  readonly faults: string[] = []
  isHostile = false
  #incarnations = 0
  readonly #callers: { readonly host: Host; readonly machine: AuthorityMachine }[] = []
  readonly #coordinators = new Map<number, string>()
  #newest: AuthorityRecord | undefined

  constructor(seed: number) {
    this.random = createRandom(seed)
    this.hosts = Array.from({ length: 2 + (seed % 4) }, (_, index) => {
      const disk = { id: `v${index}`, promisedTerm: 0, promisedTo: '', discarded: [] }
      return { index, disk, rate: 1 + 0.019 * this.random(), ...this.#process(index, disk) }
    })
  }

  restart(host: Host): void {
    Object.assign(host, this.#process(host.index, host.disk))
  }

  show(host: Host, others: readonly Host[]): void {
    const members = this.hosts.flatMap((one) => (one === host || others.includes(one) ? one.self : []))
    this.#step(host, { type: 'view', view: { self: host.self, members } })
  }

  hasLease({ machine, rate }: Host): boolean {
    return this.clock.nowMs() * rate < machine.follower.lease.untilMs
  }

  #process(index: number, disk: VoterState): Pick<Host, 'self' | 'machine'> {
    const upNumber = ++this.#incarnations
    const settings: AuthoritySettings = {
      rule: MAJORITY,
      isDurable: true,
      hasArbiter: false,
      hasFastFailover: false,
      isIndexBehind: () => false,
      marginMs: 0,
      formation: {
        firstStart: () => ({
          isAllowed: true,
          missingSeeds: [],
          missesRemembered: false,
          isForced: undefined,
        }),
        // A firewall can refuse connections to a node that is running.
        absenceOf: () => ({ refusedForMs: 60_000, isUndiscovered: true }),
        explicitFoundAloneAfterMs: undefined,
      },
      leaseMs: () => LEASE_MS * (1 + (upNumber % 2)),
      termMin: () => 1,
      isOwnCluster: () => true,
    }
    const identity = {
      uid: upNumber.toString(16).padStart(16, '0'),
      nodeId: `n${index}`,
      address: { host: 'h', port: index + 1 },
    }
    const rest = { roles: [], appVersion: '', metadata: {}, metadataVersion: 0 }
    const self: Member = { ...identity, ...rest, upNumber, status: 'up', reachability: 'reachable' }
    return { self, machine: new AuthorityMachine(settings, disk) }
  }

  #step(host: Host, ...inputs: AuthorityInput[]): void {
    const { machine, rate } = host
    for (const effect of machine.handle(inputs, this.clock.nowMs() * rate)) this.#apply(host, effect)
    host.timer?.cancel()
    const delayMs = Math.ceil(machine.nextDeadline() / rate - this.clock.nowMs())
    if (Number.isFinite(delayMs))
      host.timer = this.clock.schedule(Math.max(1, delayMs), () => this.#step(host))
    const holders = this.#newest === undefined ? [] : holdersOf(this.#newest).map(({ uid }) => uid)
    for (const one of this.hosts)
      if (this.hasLease(one) && !holders.includes(one.self.uid))
        this.faults.push(`${one.self.nodeId} has a lease, but is not in the newest committed record`)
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
      const ticket = this.#callers.push({ host, machine: host.machine }) - 1
      const to = this.hosts.find(({ self }) => self.uid === effect.to)
      this.#deliver(to, { type: 'message', from, ticket, message: decodeMessage(encode(effect.message))! })
    } else if (effect.type === 'reply' && effect.status !== undefined) {
      const caller = this.#callers[effect.ticket]!
      this.#deliver(
        caller.host,
        { type: 'status', from, status: decodeStatus(encode(effect.status))! },
        caller.machine,
      )
    } else if (effect.type === 'store')
      this.#later(host, () => {
        const isWritten = !this.isHostile || this.random() < 0.9
        if (isWritten) host.disk = effect.state
        this.#step(host, { type: 'stored', isWritten })
      })
    else if (effect.type === 'copyIndex')
      this.#later(host, () =>
        this.#step(host, { type: 'indexCopied', record: effect.record, isCopied: true }),
      )
    else if (effect.type === 'committed') this.#committed(from, effect.record)
  }

  #committed(coordinator: string, record: AuthorityRecord): void {
    this.commits.push(record)
    if ((this.#coordinators.get(record.term) ?? coordinator) !== coordinator)
      this.faults.push(`term ${record.term} has two coordinators`)
    this.#coordinators.set(record.term, coordinator)
    if (this.#newest === undefined || compareRecords(record, this.#newest) > 0) this.#newest = record
  }
}

const SEEDS = Number(process.env['SKEIN_AUTHORITY_SEEDS'] ?? 12)

test('every lease holder is in the newest record, there is one history, and all get leases again', () => {
  let drops = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = new World(seed)
    const { hosts, random, clock } = world
    const reunite = (forMs: number) => {
      for (const host of hosts) world.show(host, hosts)
      clock.runFor(forMs)
      expect(hosts.filter((host) => !world.hasLease(host)).length, `seed ${seed}`).toBe(0)
    }
    reunite(LEASE_MS)
    world.isHostile = true
    for (let change = 0; change < 40; change++) {
      for (const host of hosts) if (random() < 0.1) world.restart(host)
      const side = hosts.filter(() => random() < 0.6)
      for (const host of side) world.show(host, side)
      clock.runFor(random() ** 3 * 4 * LEASE_MS)
    }
    world.isHostile = false
    reunite(8 * LEASE_MS)
    expect(world.faults.slice(0, 1), `seed ${seed}`).toEqual([])
    expect(new Set(world.commits.map(({ history }) => history.id)).size, `seed ${seed}`).toBe(1)
    drops += world.commits.filter(({ voters, previous = [] }) => voters.length < previous.length).length
  }
  expect(drops).toBeGreaterThan(SEEDS)
})
