/** An observer's reachability records, its subjects and its gossip peers. */
import { describe, expect, it } from 'vitest'
import { makeUid, type UniqueAddress } from '../../../src/base/address.js'
import { createRandom, pick, randomInteger } from '../../../src/base/time/random.js'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { Context } from '../../../src/membership/context/context.js'
import type { Row } from '../../../src/membership/model/model.js'
import { Overlay } from '../../../src/membership/overlay/overlay.js'
import { computeVerdicts } from '../../../src/membership/reachability/aggregate.js'
import { LocalSuspicions } from '../../../src/membership/reachability/local-suspicions.js'
import { Quarantine } from '../../../src/membership/reachability/quarantine.js'
import { RollCall } from '../../../src/membership/reachability/roll-call.js'
import { StaleObservers } from '../../../src/membership/reachability/stale-observers.js'
import { settingsOf } from '../../membership/machines.js'
import { uidOf } from './one-view.js'

const identity = (name: string): UniqueAddress => ({
  uid: uidOf(name),
  nodeId: name,
  address: { host: 'h', port: name.charCodeAt(0) },
})

/** Node b, which watches a, c, d and e. */
function observer() {
  const env = new Context(settingsOf(identity('b')))
  const quarantine = new Quarantine(env)
  const observation = new LocalSuspicions(
    env,
    quarantine,
    new RollCall(env, { isLinked: () => false, staleObservers: new StaleObservers(env) }),
  )
  const member = { roles: [], appVersion: '', status: 'up', cause: 'none', downReason: 'none' } as const
  for (const [i, name] of [...'abcde'].entries())
    env.state.addMember({ ...identity(name), ...member, upNumber: i + 1 })
  env.overlay.update(env.currentMembers().map((m) => m.uid))
  observation.reconcileWatches()
  const suspect = (names: string, suspected: boolean): void => {
    for (const name of names) observation.suspicion(uidOf(name), suspected, 'silence')
    observation.updateRows()
  }
  const entry = () => env.state.rows.get(uidOf('b'))
  const accused = (): string => (entry()?.rows ?? []).map((row: Row) => nameOf(row.subject)).join('')
  return { observation, quarantine, suspect, accused, entry }
}

function nameOf(uid: string): string {
  return [...'abcde'].find((name) => uidOf(name) === uid) ?? '?'
}

// Akka marks such a member as terminated. Here the record carries the quarantine, so gossip spreads it.
it('#15 a quarantined member stays unreachable despite its heartbeats', () => {
  const { observation, quarantine, suspect, accused, entry } = observer()
  quarantine.add(identity('a'), 'operator')
  observation.updateRows()
  expect(entry()?.rows).toEqual([{ subject: uidOf('a'), status: 'unreachable', quarantine: 'operator' }])
  const published = entry()
  suspect('a', true)
  suspect('a', false)
  expect(entry()).toBe(published)
  expect(accused()).toBe('a')
})

it('#16 an observer that retracts all suspicions has no records, and its next ones are newer', () => {
  const { suspect, accused, entry } = observer()
  suspect('ac', true)
  const first = entry()?.seq ?? 0
  suspect('ac', false)
  expect(entry()?.rows).toEqual([])
  const second = entry()?.seq ?? 0
  suspect('de', true)
  expect(accused()).toBe('de')
  expect([first > 0, second > first, (entry()?.seq ?? 0) > second]).toEqual([true, true, true])
})

// There is one ring per observer, instead of one ring with three neighbours.
it('#21 with three observers each, unreachable subjects stay monitored and others are added', () => {
  const overlay = new Overlay(3)
  const all = [...'abcdef'].map(uidOf)
  overlay.update(all)
  for (const uid of all) {
    expect(new Set(overlay.subjectsOf(uid)).size).toBe(3)
    expect(overlay.subjectsOf(uid)).not.toContain(uid)
  }
  const lost = new Set(['d', 'e', 'f'].map(uidOf))
  for (const uid of ['a', 'b', 'c'].map(uidOf)) {
    const watched = overlay.watchedBy(uid, (other) => lost.has(other))
    // The two reachable members, plus the unreachable ones before them in the rings.
    expect(watched.filter((other) => !lost.has(other))).toHaveLength(2)
    expect(watched.filter((other) => lost.has(other))).toHaveLength(3)
  }
})

it('#23 after any number of joins, deaths and recoveries a node watches living members only, and enough of them', () => {
  const observersMax = 4
  const random = createRandom(23)
  const self = { uid: makeUid(1, 1), nodeId: 'n0', address: { host: 'h', port: 1 } }
  const env = new Context(settingsOf(self, { observersMax }))
  const observation = new LocalSuspicions(
    env,
    new Quarantine(env),
    new RollCall(env, { isLinked: () => false, staleObservers: new StaleObservers(env) }),
  )
  const member = { roles: [], appVersion: '', upNumber: 1, cause: 'none', downReason: 'none' } as const
  env.state.addMember({ ...self, ...member, status: 'up' })
  const watched = new Set<string>()
  for (let step = 2; step < 5000; step++) {
    const others = env.currentMembers().filter((m) => m.uid !== self.uid)
    const kind = others.length < 3 ? 0 : others.length > 20 ? 1 : randomInteger(random, 0, 3)
    const subject = kind === 0 ? makeUid(step, step) : pick(random, others).uid
    if (kind === 0)
      env.state.addMember({
        uid: subject,
        nodeId: subject,
        address: { host: 'h', port: step },
        ...member,
        status: 'up',
      })
    else if (kind === 1) env.state.changeMember(subject, { status: 'removed', cause: 'left' })
    else observation.suspicion(subject, kind === 2, 'silence')
    const members = env.currentMembers()
    env.overlay.update(members.map((m) => m.uid))
    observation.updateRows()
    const { state, overlay } = env
    env.verdicts = computeVerdicts({
      state,
      overlay,
      policy: 'any',
      members,
      timedOut: new Set(),
      stale: new Set(),
    })
    observation.reconcileWatches()
    for (const effect of env.takeEffects()) {
      if (effect.type === 'watch') watched.add(effect.uid)
      else if (effect.type === 'unwatch') expect(watched.delete(effect.uid)).toBe(true)
    }
    const reachable = members.filter((m) => m.uid !== self.uid && !env.isUnreachable(m.uid)).map((m) => m.uid)
    expect(members.map((m) => m.uid)).toEqual(expect.arrayContaining([...watched]))
    expect(watched.has(self.uid)).toBe(false)
    expect(reachable.filter((uid) => watched.has(uid)).length).toBeGreaterThanOrEqual(
      Math.min(observersMax, reachable.length),
    )
  }
})

// Gossip picks no random peer: updates go out on every open link.
describe('#24 a node gossips to the members that it reaches, whatever others report', () => {
  it('a cannot reach b, and b cannot reach c: c gets updates directly, b through others', () => {
    const sim = new Simulation({ seed: 24, latency: { minMs: 1, maxMs: 1 } })
    const [a, b, c] = sim.form(4) as [SimNode, SimNode, SimNode]
    sim.network.cut(a.address, b.address)
    sim.network.cut(b.address, c.address)
    sim.runFor(6000)
    const publishedMs = sim.nowMs
    sim.command(a, { type: 'broadcast', name: 'news', bytes: new Uint8Array(1) })
    sim.runFor(100)
    const heardMs = (node: SimNode) =>
      (node.events.find(({ event }) => event.type === 'broadcast')?.atMs ?? Number.NaN) - publishedMs
    expect(heardMs(c)).toBeLessThan(2)
    expect(heardMs(b)).toBeGreaterThanOrEqual(2)
  })
})
