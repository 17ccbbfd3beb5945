import { expect, it } from 'vitest'
import { goOnWithout, missingQuorumWarning } from '../../../src/membership/commands.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { sameView } from '../../../src/membership/quorum/view-digest.js'
import { isSameCluster, mergeLineages, shouldYield } from '../../../src/membership/state/lineage.js'
import { delta, entry, numberOf, range, Scene, uid } from '../scene.js'

const isEnough = (s: Scene, ...reached: number[]) =>
  s.context.voters.hasQuorum((of) => reached.includes(numberOf(of)))
const counted = (s: Scene) => s.context.voters.counted().map((m) => numberOf(m.uid))

it('needs a quorum of both all voters and the committed ones', () => {
  const s = new Scene(3)
  s.add(4)
  s.add(5)
  s.setPresence(3, {})
  expect([isEnough(s, 1, 2), isEnough(s, 1, 4, 5), isEnough(s, 1, 2, 4), s.context.voters.isSettled]).toEqual(
    [false, false, true, false],
  )
})

it('does not count members downed by the lease holder', () => {
  const s = new Scene(3, { downing: leaseMajorityRule() })
  s.move(2, 'down', { downReason: 'strategy' })
  s.move(3, 'down', { downReason: 'operator' })
  expect(counted(s)).toEqual([1, 3])
})

it.each([4, 5])('of %i members, those that confirmed their exit do not count for a quorum', (count) => {
  const s = new Scene(count)
  for (const n of range(4, count)) {
    s.move(n, 'down')
    s.setPresence(n, { exitConfirmed: true })
  }
  expect([counted(s), isEnough(s, 2, 3)]).toEqual([[1, 2, 3], true])
})

it('treats a quorum rule that throws as absent, but always needs the founder', () => {
  const downing = {
    ...manual(),
    isEnough: (): boolean => {
      throw new Error('broken')
    },
  }
  expect(isEnough(new Scene(3, { downing }), 1)).toBe(true)
  const s = new Scene(0, { downing })
  s.admit(1)
  expect([isEnough(s), isEnough(s, 1)]).toEqual([false, true])
})

it('changes the view digest only on transitions that affect the voters', () => {
  const s = new Scene(2)
  const views = [s.context.voters.view()]
  for (const change of [
    () => s.admit(3),
    () => s.move(3, 'weaklyUp'),
    () => s.move(3, 'up'),
    () => s.move(3, 'leaving'),
    () => s.move(3, 'exiting'),
    () => s.setPresence(3, { exitConfirmed: true }),
    () => s.move(3, 'down'),
    () => s.setPresence(3, { exitConfirmed: false }),
    () => s.remove(3, 'left'),
    () => s.state.merge(delta({ members: [entry(3, { status: 'removed', cause: 'downed' })] }), uid(2)),
    () => s.state.raiseFloor(uid(3)),
  ]) {
    change()
    views.push(s.context.voters.view())
  }
  expect(views.map((view) => views.findIndex((other) => sameView(view, other)))).toEqual([
    0, 0, 0, 3, 3, 3, 6, 7, 8, 9, 10, 0,
  ])
  expect(views[1]).toBe(views[0])
  expect(new Scene(0).context.voters.views().basic).toEqual({ high: 0, low: 1 })
})

it('continues on command without downed and unreachable members, with a new lineage each time', () => {
  const s = new Scene(5)
  goOnWithout(s.context)
  expect([s.state.lineage, missingQuorumWarning(s.context, 'n2')]).toEqual([undefined, undefined])
  s.move(2, 'down')
  goOnWithout(s.context)
  s.setVerdicts([1, 3], [4])
  goOnWithout(s.context)
  expect([counted(s), s.state.lineage]).toEqual([[1, 4, 5], { generation: 2, founder: uid(1), peak: 3 }])
  expect(s.state.members.get(uid(3))).toMatchObject({ cause: 'downed', downReason: 'operator' })
  s.remove(1)
  s.setVerdicts([4])
  goOnWithout(s.context)
  expect(s.status(4)).toBe('up')
})

it('orders lineages the same way from both sides', () => {
  const of = (generation: number, founder: number, peak: number) => ({
    generation,
    founder: uid(founder),
    peak,
  })
  for (const [a, b] of [
    [of(1, 2, 1), of(0, 1, 9)],
    [of(0, 1, 1), of(0, 2, 9)],
    [of(0, 1, 2), of(0, 1, 1)],
    [of(0, 1, 1), undefined],
  ])
    expect([mergeLineages(a, b), mergeLineages(b, a)]).toEqual([a, a])
  for (const [a, b] of [
    [of(1, 1, 1), of(0, 2, 2)],
    [of(0, 2, 1), of(0, 1, 1)],
    [of(0, 1, 1), of(1, 1, 1)],
  ] as const)
    expect([shouldYield(a, b), shouldYield(b, a), isSameCluster(a, b)]).toEqual([true, false, false])
})

it('counts reachable joining and up members towards minMembers, per role', () => {
  const s = new Scene(1, { minMembers: 2, minMembersByRole: { a: 1, b: 1 } })
  const roles = ['a', 'b']
  s.setVerdicts([3])
  expect(
    [
      entry(2, { roles, status: 'weaklyUp' }),
      entry(2, { roles: ['a'] }),
      entry(3, { roles }),
      entry(2, { roles, status: 'leaving' }),
    ].map((m) => s.context.hasMinMembers([entry(1), m])),
  ).toEqual([true, false, false, false])
  expect(s.context.formed).toBe(true)
  s.forget(1)
  expect(s.context.formed).toBe(true)
})
