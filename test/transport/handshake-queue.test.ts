import { expect, it } from 'vitest'
import { DialPriority } from '../../src/transport/control/io.js'
import { TRANSPORT_LIMITS } from '../../src/transport/limits.js'
import { HandshakeQueue, type Ticket } from '../../src/transport/net/queued-tls.js'

const { tlsStartsMax, tlsDialsPerAddressMax, tlsOldestEvery, tlsQueueMaxMs } = TRANSPORT_LIMITS

function rig() {
  const clock = { nowMs: 0 }
  const posted: (() => void)[] = []
  const started: string[] = []
  const queue = new HandshakeQueue(
    () => clock.nowMs,
    (run) => posted.push(run),
  )
  const enter = (address: string, priority: () => number = () => DialPriority.awaitedLink) => {
    const onTurn = () => {
      started.push(address)
      queue.onStarted(ticket)
    }
    const ticket: Ticket = queue.enter({ address, priority, onTurn })
    if (ticket.state !== 'waiting') onTurn()
    return ticket
  }
  const crowd = (length: number, address?: string) =>
    Array.from({ length }, (_, at) => enter(address ?? `${at}`))
  const turn = () => posted.shift()?.()
  return { clock, queue, started, enter, crowd, turn }
}

it('starts a bounded number per turn, without waiting for any peer', () => {
  const { started, crowd, turn } = rig()
  crowd(100)
  expect(started).toHaveLength(tlsStartsMax)
  turn()
  expect(started).toHaveLength(2 * tlsStartsMax)
})

it('follows the current priorities, skips abandoned dials and starves none', () => {
  const { queue, started, enter, crowd, turn } = rig()
  crowd(tlsStartsMax)
  enter('oldest', () => DialPriority.background)
  queue.leave(enter('abandoned'))
  crowd(100)
  let priority: number = DialPriority.background
  enter('promoted', () => priority)
  priority = DialPriority.awaitedLane
  started.length = 0
  turn()
  expect([started[0], started[1], started[tlsOldestEvery - 1]]).toEqual(['promoted', '0', 'oldest'])
})

it('measures only the turns with a backlog', () => {
  const { clock, queue, crowd, turn } = rig()
  crowd(2 * tlsStartsMax)
  for (let turns = 0; turns < 5; turns += 1) {
    clock.nowMs += 100
    turn()
  }
  expect(queue.backlogMs).toBe(100)
})

it('excuses a bounded wait for this process', () => {
  const { clock, queue, crowd } = rig()
  const last = crowd(100).at(-1)!
  clock.nowMs = 5000
  expect(queue.queuedMs(last)).toBe(5000)
  clock.nowMs = 2 * tlsQueueMaxMs
  expect(queue.queuedMs(last)).toBe(tlsQueueMaxMs)
})

it.each([
  { isAnswered: true, queuedMs: 900 },
  { isAnswered: false, queuedMs: 0 },
])('excuses the wait for an address up to its last answer: $isAnswered', ({ isAnswered, queuedMs }) => {
  const { clock, queue, started, crowd, turn } = rig()
  const tickets = crowd(100, 'one')
  clock.nowMs = 900
  queue.leave(tickets[0]!, isAnswered)
  turn()
  clock.nowMs = 5000
  expect([started.length, queue.queuedMs(tickets.at(-1)!)]).toEqual([tlsDialsPerAddressMax + 1, queuedMs])
})
