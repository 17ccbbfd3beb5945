import { expect, it } from 'vitest'
import type { LaneSocket } from '../../../src/transport/lane-socket.js'
import { TcpLeg } from '../../../src/transport/unix/lane-move.js'

const ignore = () => {}
const legOf = (socket: Partial<LaneSocket>): LaneSocket =>
  new TcpLeg({ attach: ignore, ...socket } as LaneSocket, { onMessage: ignore, onEnd: ignore })

it('supports writev and spin only if its socket does', () => {
  const leg = legOf({ writev: (parts) => Buffer.concat(parts).length, spin: () => true })
  expect([leg.writev?.([new Uint8Array(3)]), leg.spin?.(1, ignore)]).toEqual([3, true])
  expect([legOf({}).writev, legOf({}).spin?.(1, ignore)]).toEqual([undefined, false])
})
