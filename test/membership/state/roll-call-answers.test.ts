import fc from 'fast-check'
import { expect, it } from 'vitest'
import type { AnswerBitmaps } from '../../../src/membership/model/messages.js'
import { answerRollCall, openRollCall } from '../../../src/membership/reachability/roll-call-entries.js'
import { range, Scene, uid } from '../scene.js'

const SIZE = 40
type Answer = readonly [member: number, call: number]

function withAnswers(answers: readonly Answer[]): Scene {
  const s = new Scene(SIZE)
  for (const [member, call] of answers) s.state.answers.add(uid(member), call)
  return s
}

const bitmapsOf = ({ state }: Scene) => state.answers.bitmaps() as AnswerBitmaps
const answering = ({ state }: Scene) => range(1, SIZE + 1).filter((n) => state.answeredBy(uid(n)) > 0)

it('merges to the same answers in any order, and never invents one', () => {
  const answer = fc.tuple(fc.integer({ min: 1, max: SIZE }), fc.integer({ min: 1, max: 5 }))
  const answers = fc.array(answer, { minLength: 1 })
  fc.assert(
    fc.property(answers, answers, (left, right) => {
      const [a, b] = [withAnswers(left), withAnswers(right)]
      const [ofA, ofB] = [bitmapsOf(a), bitmapsOf(b)]
      a.state.answers.merge(ofB)
      b.state.answers.merge(ofA)
      expect(a.state.answers.digest()).toBe(b.state.answers.digest())
      const all = [...left, ...right]
      const newestOf = (n: number) => Math.max(0, ...all.flatMap(([by, call]) => (by === n ? call : [])))
      for (const { state } of [a, b])
        expect(range(1, SIZE).map((n) => state.answeredBy(uid(n)))).toEqual(range(1, SIZE).map(newestOf))
      const { version } = a.state
      a.state.answers.merge(ofB)
      expect(a.state.version).toBe(version)
    }),
    { seed: 1, numRuns: 30 },
  )
})

it('ignores a bitmap over other members, and accepts it once the sender has renumbered it', () => {
  const [sender, receiver] = [
    withAnswers([
      [2, 1],
      [9, 1],
      [SIZE, 1],
    ]),
    new Scene(SIZE),
  ]
  const replace = (s: Scene) => [s.remove(2), s.admit(SIZE + 1)]
  replace(receiver)
  receiver.state.answers.merge(bitmapsOf(sender))
  expect(answering(receiver)).toEqual([])
  replace(sender)
  receiver.state.answers.merge(bitmapsOf(sender))
  expect(answering(receiver)).toEqual([9, SIZE])
})

it('ignores a bitmap of the wrong length', () => {
  const s = withAnswers([[2, 1]])
  s.state.answers.merge({ ...bitmapsOf(s), calls: [{ number: 2, bits: Uint8Array.of(255) }] })
  expect([answering(s), s.state.newest.rollCall]).toEqual([[2], 1])
})

it('lets digests reveal a missing answer', () => {
  const [a, b] = [
    withAnswers([[2, 1]]),
    withAnswers([
      [2, 1],
      [3, 1],
    ]),
  ]
  expect(a.context.matchesDigest(b.context.digestMessage())).toBe(false)
  a.state.answers.merge(bitmapsOf(b))
  expect(a.context.matchesDigest(b.context.digestMessage())).toBe(true)
})

it('answers in its presence too once another member has, but only for that roll call', () => {
  const s = new Scene(SIZE)
  const answer = () => {
    answerRollCall(s.context)
    return [s.state.answeredBy(uid(1)), s.state.ownPresence.rollCall]
  }
  openRollCall(s.context, 1)
  expect(answer()).toEqual([1, 0])
  s.setPresence(2, { rollCall: 1 })
  expect(answer()).toEqual([1, 1])
  expect(s.context.matchesDigest({ type: 'digest', ...s.state.digest })).toBe(true)
  openRollCall(s.context, 2)
  expect(answer()).toEqual([2, 1])
  // That member's answer arrives only after the next roll call has opened.
  openRollCall(s.context, 3)
  s.setPresence(2, { rollCall: 2 })
  expect(answer()).toEqual([3, 2])
})
