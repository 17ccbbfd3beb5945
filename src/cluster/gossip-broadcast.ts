/** Implements `broadcast()`, which spreads a few bytes with the membership gossip. */

import { SkeinError } from '../base/errors.js'
import { text } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import type { ShellClock } from '../base/time/clock.js'
import { CORE_LIMITS } from '../membership/model/limits.js'
import type { Payload } from '../messaging/bytes.js'
import { holdingTurn } from '../messaging/turns/running-turn.js'
import type { Supervisor } from './lifecycle/supervisor.js'

const broadcastName = text(CORE_LIMITS.broadcastNameBytesMax)

export function gossipBroadcast(
  supervisor: Supervisor,
  clock: ShellClock,
  name: string,
  payload: Payload,
): void {
  supervisor.throwUnlessInCluster()
  const bytes = typeof payload === 'string' ? Buffer.from(payload) : payload
  checkBroadcast(name, bytes)
  const roomInMs = supervisor.current.machine.broadcastRoomInMs(clock.nowMs())
  if (roomInMs > 0) throw broadcastsFull(roomInMs)
  const turn = holdingTurn()
  if (turn === undefined) return supervisor.current.submit({ type: 'broadcast', name, bytes })
  const copy = new Uint8Array(bytes)
  turn.hold({
    to: supervisor,
    topic: name,
    bytes: copy.length,
    send: () => supervisor.node.broadcast(name, copy),
  })
}

function checkBroadcast(name: unknown, bytes: unknown): void {
  broadcastName(name, 'name')
  const { broadcastBytesMax } = CORE_LIMITS
  if (!(bytes instanceof Uint8Array) || bytes.length > broadcastBytesMax) {
    const given = bytes instanceof Uint8Array ? `${bytes.length} bytes` : bytes
    throw new InvalidOptionError(
      'bytes',
      given,
      `a Uint8Array or a string of at most ${broadcastBytesMax} bytes`,
    )
  }
}

function broadcastsFull(roomInMs: number): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_BROADCASTS_FULL',
    `${CORE_LIMITS.broadcastsMax} broadcasts of this node are still in flight; nothing was sent. Retry in ${Math.ceil(roomInMs)} ms`,
    { retryable: true },
  )
}
