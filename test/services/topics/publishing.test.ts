/** The routing, delivery and dead letters of publications. */
import { describe, expect, it, vi } from 'vitest'
import { SkeinError } from '../../../src/base/errors.js'
import type { Member } from '../../../src/membership/model/model.js'
import { PUBLISHED_TOPIC } from '../../../src/messaging/dispatch/topics.js'
import { type TopicAudience, topicFrame, topicHead } from '../../../src/services/topics/topic-frame.js'
import { memberOf, throwing } from '../directory/staged-node.js'
import { stagedServices } from './staged-services.js'

const BYTES = Uint8Array.of(1, 2)
const FULL = new SkeinError('ERR_SKEIN_OUTBOX_FULL', 'full')

function lost(reason: string, number: number, bytes: number, topic = 'skein:topic/t') {
  const { uid, nodeId, address } = memberOf(number)
  return {
    type: 'deadLetter',
    reason,
    peer: { uid, nodeId, address },
    topic,
    bytes,
    count: 1,
    maybeDelivered: false,
  }
}

/** `n2` and `n3` subscribe to `t` and `u` in these groups. */
function staged(groups = [''], random?: () => number) {
  const node = stagedServices('topics/', random)
  const { cluster, tools, says, clock, directory } = node
  for (const number of [2, 3]) says(number, { t: groups, u: groups })
  const sentTo = () => cluster.send.mock.calls.splice(0).map(([to]) => (to as Member).nodeId)
  const receive = (audience: TopicAudience) =>
    cluster.deliver(PUBLISHED_TOPIC, topicFrame(topicHead(audience, 't'), BYTES), memberOf(2))
  const written = () => {
    clock.runFor(0)
    return directory.get('topics/n1')?.value
  }
  return { ...node, topic: tools.topic('t'), sentTo, receive, written }
}

describe('a publication', () => {
  it.each<[Partial<Member>, number]>([
    [{ status: 'exiting' }, 0],
    [{ status: 'down' }, 0],
    [{ status: 'leaving' }, 1],
    [{ reachability: 'unreachable' }, 1],
  ])('goes to a member that is %j %i times, and for a group to another first', (state, times) => {
    const { topic, cluster, says, sentTo } = staged(['', 'g'])
    cluster.setState({ members: [memberOf(2, state)] })
    expect([topic.publish(BYTES, {}), topic.publish(BYTES, { onePerGroup: false }), sentTo().length]).toEqual(
      [2 * times, times, 3 * times],
    )
    cluster.setState({ members: [memberOf(2, state), memberOf(3)] })
    says(2, { t: ['g'] })
    for (const _ of [1, 2]) topic.publish(BYTES)
    expect(sentTo()).toEqual(['n3', 'n3', 'n3', 'n3'])
  })

  it.each([
    [FULL, 'outboxFull'],
    [new SkeinError('ERR_SKEIN_QUARANTINED', 'gone'), 'quarantined'],
  ])('reaches the other members if one send fails: %s', (error, reason) => {
    const { topic, cluster, events } = staged()
    cluster.send.mockImplementationOnce(throwing(error))
    expect([topic.publish(BYTES), events]).toEqual([1, [lost(reason, 2, 6)]])
  })

  it('tries each member of a group once, and is lost only if all fail', () => {
    const { topic, cluster, events, sentTo } = staged(['g'])
    cluster.send.mockImplementationOnce(throwing(FULL))
    expect([topic.publish(BYTES), sentTo(), events]).toEqual([1, ['n3', 'n2'], []])
    cluster.send.mockImplementation(throwing(FULL))
    expect([topic.publish(BYTES), sentTo(), events]).toEqual([0, ['n2', 'n3'], [lost('outboxFull', 3, 7)]])
  })

  it.each([
    new TypeError('a bug'),
    ...(['INVALID_OPTION', 'FRAME_TOO_LARGE', 'CLOSED'] as const).map(
      (code) => new SkeinError(`ERR_SKEIN_${code}`, code),
    ),
  ])('throws an error that is independent of the receiver: %s', (error) => {
    const { topic, cluster } = staged()
    cluster.send.mockImplementation(throwing(error))
    expect(() => topic.publish(BYTES)).toThrow(error)
  })

  it.each([
    [0, ['n3', 'n2']],
    [2 ** -16, ['n2', 'n3']],
  ])('uses round robin from a random start, across cluster changes (%#)', (random, order) => {
    const { topic, sentTo, cluster } = staged(['g'], () => random)
    topic.publish(BYTES)
    cluster.setState({})
    topic.publish(BYTES)
    expect(sentTo()).toEqual(order)
  })

  it('keeps its round-robin position across other publications', () => {
    const { tools, sentTo } = staged(['g'])
    for (const name of 'tutu') tools.topic(name).publish(BYTES)
    const [first, , second] = sentTo()
    expect([first, second].sort()).toEqual(['n2', 'n3'])
  })
})

describe('an incoming message', () => {
  it('is for those outside of groups, for all, or for the next of each group', () => {
    const { topic, receive } = staged()
    const heard: string[] = []
    topic.subscribe(() => void heard.push('alone'))
    for (const name of ['g1', 'g2', 'h1', 'h2'])
      topic.subscribe(() => void heard.push(name), { group: name[0] })
    for (const type of ['each', 'all'] as const) receive({ type })
    expect(heard.splice(0)).toEqual(['alone', 'alone', 'g1', 'g2', 'h1', 'h2'])
    for (const group of 'ghgh') receive({ type: 'group', group })
    expect(heard.sort()).toEqual(['g1', 'g2', 'h1', 'h2'])
  })

  it('reaches the others where one throws or rejects', async () => {
    const { topic, receive, events } = staged()
    const [error, last] = [new Error('no'), vi.fn()]
    for (const handler of [throwing(error), () => Promise.reject(error), last]) topic.subscribe(handler)
    receive({ type: 'each' })
    await Promise.resolve()
    const context = { from: memberOf(2), topic: 't' }
    expect([last.mock.calls, events]).toEqual([
      [[BYTES, { ...context, headers: {} }]],
      Array(2).fill({ type: 'handlerFailed', error, ...context }),
    ])
  })

  it('is a dead letter if it is malformed or has no subscriber', () => {
    const { topic, receive, events, cluster } = staged()
    topic.subscribe(() => {})
    receive({ type: 'group', group: 'g' })
    cluster.deliver(PUBLISHED_TOPIC, topicHead({ type: 'group', group: '' }, 't'), memberOf(2))
    expect(events).toEqual([lost('noHandler', 2, 7), lost('refused', 2, 4, PUBLISHED_TOPIC)])
  })
})

describe('a subscription', () => {
  it('ends once, and the remaining ones are published', () => {
    const { topic, written, receive } = staged()
    const handler = vi.fn()
    const ends = [...'hgg'].map((group) => topic.subscribe(handler, { group }))
    for (const [at, groups] of [['g', 'h'], ['g'], ['g']].entries()) {
      expect(written()).toMatchObject({ entries: [['t', groups]] })
      ends[at]!()
    }
    expect(written()).toBeUndefined()
    topic.subscribe(handler)
    for (const end of ends) end()
    receive({ type: 'all' })
    expect([written(), handler.mock.calls.length]).toMatchObject([{ entries: [['t', ['']]] }, 1])
  })

  it('may join an existing group at the group limit', () => {
    const { topic } = staged()
    for (let at = 0; at < 65; at += 1) topic.subscribe(() => {}, { group: `${at % 64}` })
    expect(() => topic.subscribe(() => {})).toThrow('option group')
  })

  it('that was refused gets nothing', async () => {
    const { topic, receive, close } = staged()
    const handler = vi.fn()
    topic.subscribe(handler)
    await close()
    expect(() => topic.subscribe(handler)).toThrow('closed')
    receive({ type: 'all' })
    expect(handler).toHaveBeenCalledOnce()
  })

  it('can be ended after its node has closed, though it is not the last', async () => {
    const { topic, close } = staged()
    const ends = [1, 2].map(() => topic.subscribe(() => {}))
    await close()
    for (const end of ends) expect(end).not.toThrow()
  })
})
