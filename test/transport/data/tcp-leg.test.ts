import { expect, it, vi } from 'vitest'
import type { LaneSocket } from '../../../src/transport/lane-socket.js'
import { TcpLeg } from '../../../src/transport/unix/lane-move.js'

const ignore = () => {}
const legOf = (socket: Partial<LaneSocket>): LaneSocket =>
  new TcpLeg({ attach: ignore, ...socket } as LaneSocket, { onMessage: ignore, onEnd: ignore })

it('passes on writev and polling only if its socket has them', () => {
  const busyPoll = vi.fn()
  const leg = legOf({ writev: (parts) => Buffer.concat(parts).length, busyPoll })
  leg.busyPoll?.(200)
  expect([leg.writev?.([new Uint8Array(3)]), busyPoll.mock.calls]).toEqual([3, [[200]]])
  expect([legOf({}).writev, legOf({}).busyPoll?.(200)]).toEqual([undefined, undefined])
})
