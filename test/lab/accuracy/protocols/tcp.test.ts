import { expect, it } from 'vitest'
import { createRandom } from '../../../../src/base/time/random.js'
import { VirtualClock } from '../../../../src/base/time/virtual-clock.js'
import { TcpEnd } from '../../../../src/lab/accuracy/protocols/tcp.js'

const losesFirst = (count: number) => () => count-- > 0

function connect(isLost = losesFirst(0), isLostBack = losesFirst(0)) {
  const network = { clock: new VirtualClock(), packets: 0 }
  const { clock } = network
  const [near, far] = TcpEnd.pair(network, isLost, isLostBack)
  const [startMs, arrivalsMs] = [clock.nowMs(), [] as number[]]
  const send = (end: TcpEnd, thenWaitMs: number) => {
    end.send(() => arrivalsMs.push(clock.nowMs() - startMs))
    clock.runFor(thenWaitMs)
  }
  return { network, near, far, arrivalsMs, send }
}

it.each([
  [1, 3],
  [500, 4],
])('a message and a reply after %i ms take %i packets', (afterMs, packets) => {
  const { network, near, far, send } = connect()
  send(near, afterMs)
  send(far, 5000)
  expect(network.packets).toBe(packets)
})

it.each([
  [1, 200],
  [2, 400],
  [4, 1600],
])('%i losses delay a message by %i ms', (losses, delayMs) => {
  const { near, arrivalsMs, send } = connect(losesFirst(losses))
  send(near, 5000)
  expect(arrivalsMs).toEqual([delayMs])
})

it('lost acknowledgements delay the next message', () => {
  const { near, arrivalsMs, send } = connect(losesFirst(0), losesFirst(4))
  send(near, 1000)
  send(near, 5000)
  expect(arrivalsMs).toEqual([0, 1600])
})

it('delivers each message once and in order under loss in both directions', () => {
  const random = createRandom(1)
  const isLost = () => random() < 0.3
  const { network, near, far } = connect(isLost, isLost)
  const sent = Array.from({ length: 500 }, (_, i) => i)
  const received: number[][] = [[], []]
  for (const i of sent)
    for (const [side, end] of [near, far].entries()) {
      end.send(() => received[side]!.push(i))
      network.clock.runFor(500 * random())
    }
  network.clock.runFor(3_600_000)
  expect(received).toEqual([sent, sent])
})
