/** A cluster of allocation machines. Messages arrive, and units start and stop, without delay. The oldest
 * member coordinates, and a lease ends with its membership. */
import { makeUid } from '../../../src/base/address.js'
import type { ClusterEvent, ClusterState, Member } from '../../../src/membership/model/model.js'
import { AllocationMachine } from '../../../src/services/units/allocation/machine.js'
import type { AllocationEffect, AllocationInput } from '../../../src/services/units/allocation/machine-io.js'
import type { Offer } from '../../../src/services/units/allocation/offer.js'

const DATE_MS = Date.UTC(2026, 0, 1)
const STEP_MS = 100

interface Place {
  readonly member: Member
  readonly machine: AllocationMachine
}

export class AllocationCluster {
  nowMs = 0
  /** What runs where, by nodeId. */
  readonly owners = new Map<string, string[]>()
  /** How often each unit has started on any member. */
  readonly starts = new Map<string, number>()
  readonly begun: (readonly [unit: string, nodeId: string])[] = []
  readonly fences = new Map<string, number>()
  /** The first fencing token that was assigned. */
  firstFence = 0
  readonly #places: Place[] = []
  /** If set, units stop only when the test calls these functions. */
  pendingStops: (() => void)[] | undefined
  #ups = 0
  /** The term of the present coordinator. */
  #election = { uid: '', term: 0 }

  add(nodeId: string, offers: readonly Offer[], given: Partial<Member> = {}): Member {
    this.#ups += 1
    const member = {
      nodeId,
      uid: makeUid(DATE_MS + this.nowMs + this.#ups, 0),
      address: { host: nodeId, port: 7000 },
      status: 'up',
      reachability: 'reachable',
      upNumber: this.#ups,
      appVersion: '',
      ...given,
    } as Member
    const machine = new AllocationMachine(member.uid, this.nowMs)
    this.#places.push({ member, machine })
    this.submit(
      member,
      offers.map((offer) => ({ type: 'offer', offer }) as const),
    )
    this.#notifyAll([])
    return member
  }

  /** Stops the member's units, and then removes it. */
  leave(member: Member): void {
    for (const group of new Set([...this.owners.keys()].map((unit) => unit.replace(/#.*/, ''))))
      this.submit(member, [{ type: 'withdraw', group }])
    this.#remove(member, { type: 'memberRemoved', member, cause: 'left' })
  }

  /** Downs a crashed member. */
  lose(member: Member): void {
    for (const [unit, nodeIds] of this.owners)
      this.owners.set(
        unit,
        nodeIds.filter((nodeId) => nodeId !== member.nodeId),
      )
    this.#remove(member, { type: 'memberRemoved', member, cause: 'downed' })
  }

  /** Changes how the other members see this one. */
  change(member: Member, changes: Partial<Member>): void {
    const place = this.#placeOf(member)
    Object.assign(place?.member ?? {}, changes)
    this.#notifyAll([])
  }

  pass(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; ) {
      this.nowMs = Math.min(endMs, this.nowMs + STEP_MS)
      for (const { member, machine } of [...this.#places])
        if (machine.nextDeadline() <= this.nowMs) this.submit(member, [{ type: 'deadline' }])
    }
  }

  /** Pauses all members. */
  stall(ms: number): void {
    this.nowMs += ms
  }

  /** Reports that the unit has stopped on the member. */
  stop({ uid, nodeId }: Member, unit: string): void {
    const owners = this.owners.get(unit) ?? []
    this.owners.set(
      unit,
      owners.filter((owner) => owner !== nodeId),
    )
    const place = this.#places.find(({ member }) => member.uid === uid)
    if (place !== undefined) this.submit(place.member, [{ type: 'stopped', unit }])
  }

  submit(member: Member, inputs: readonly AllocationInput[]): void {
    const effects = this.#placeOf(member)?.machine.handle(inputs, this.nowMs) ?? []
    for (const effect of effects) this.#apply(member, effect)
  }

  /** How many units each nodeId has. */
  get loads(): Readonly<Record<string, number>> {
    const loads: Record<string, number> = {}
    for (const nodeId of [...this.owners.values()].flat()) loads[nodeId] = (loads[nodeId] ?? 0) + 1
    return loads
  }

  #placeOf({ uid }: Member): Place | undefined {
    return this.#places.find(({ member }) => member.uid === uid)
  }

  #remove(member: Member, event: ClusterEvent): void {
    const place = this.#placeOf(member)
    if (place !== undefined) this.#places.splice(this.#places.indexOf(place), 1)
    this.#notifyAll([{ type: 'event', event }])
  }

  #notifyAll(events: readonly AllocationInput[]): void {
    const members = this.#places.map(({ member }) => ({ ...member }))
    for (const { member } of [...this.#places]) {
      const state = { members, self: member, fenced: false } as unknown as ClusterState
      this.submit(member, [...events, { type: 'state', state }])
    }
    this.#elect()
  }

  #elect(): void {
    const coordinator = this.#places.find(({ member }) => member.status === 'up')?.member.uid
    if (coordinator !== undefined && coordinator !== this.#election.uid) {
      const term = Math.max(...this.#places.map(({ machine }) => machine.termMin(this.nowMs)))
      this.#election = { uid: coordinator, term }
    }
    const holders = new Set(this.#places.map(({ member }) => member.uid))
    for (const { member } of this.#places.toReversed()) {
      const elected =
        member.uid === coordinator ? { term: this.#election.term, holders, recovered: undefined } : undefined
      this.submit(member, [{ type: 'coordination', view: { coordinator, elected, leaseTerm: 0 } }])
    }
  }

  #apply(member: Member, effect: AllocationEffect): void {
    if (effect.type === 'send') {
      const to = this.#places.find((place) => place.member.uid === effect.to)?.member
      const isCut = member.reachability === 'unreachable' || to?.reachability === 'unreachable'
      if (to !== undefined && !isCut)
        this.submit(to, [{ type: 'message', from: member.uid, message: effect.message }])
    } else if (effect.type === 'endTerm') {
      this.#election = { uid: '', term: 0 }
      this.#elect()
    } else if (effect.type === 'start') {
      const { unit, fence } = effect
      this.owners.set(unit, [...(this.owners.get(unit) ?? []), member.nodeId])
      this.starts.set(unit, (this.starts.get(unit) ?? 0) + 1)
      this.begun.push([unit, member.nodeId])
      this.fences.set(unit, fence)
      this.firstFence ||= fence
    } else if (effect.type === 'stop') {
      if (this.pendingStops === undefined) this.stop(member, effect.unit)
      else this.pendingStops.push(() => this.stop(member, effect.unit))
    }
  }
}
