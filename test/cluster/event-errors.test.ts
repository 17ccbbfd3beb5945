/** How events carry thrown values. */
import { expect, it } from 'vitest'
import { HandlerFailure, withOwnTopic } from '../../src/cluster/events/handler-failure.js'
import { eventJson } from '../../src/cluster/events/json.js'
import { aMember } from '../support/members.js'

it.each([
  [new RangeError('far'), 'RangeError: far'],
  [5n, '5n'],
  [null, 'null'],
  [undefined, undefined],
])('a thrown value is serialized as text in JSON: %s', (thrown, error) => {
  expect(JSON.parse(eventJson({ type: 'unitFailed', error: thrown }))).toEqual({
    at: expect.any(Number),
    type: 'unitFailed',
    error,
  })
})

it("a multiplexed handler's failure is reported under its own topic", () => {
  const thrown = Object.assign(new Error('no'), { code: 'E_NO' })
  const error = new HandlerFailure('own', thrown)
  const event = { type: 'handlerFailed', topic: 'shared', from: aMember(2), error } as const
  expect(withOwnTopic(event)).toEqual({ ...event, topic: 'own', error: thrown })
  expect([error.code, new HandlerFailure('own', null).code]).toEqual(['E_NO', undefined])
})
