/** Detector statistics become invalid when the heartbeat settings change. */
import { expect, it } from 'vitest'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import { DetectionController } from '../../../src/cluster/detection/controller.js'
import { resolveOptions } from '../../../src/cluster/options/resolve.js'
import type { HeartbeatOptions, PeerStatus } from '../../../src/transport/transport.js'
import { FakeLink } from './beats.js'

it('a peer counts again after a full window under the new settings', () => {
  const clock = new VirtualClock()
  const link = new FakeLink('a')
  const { options } = resolveOptions(
    { name: 'c', listen: '127.0.0.1:1', detection: { detectWithinMs: 1000 } },
    () => true,
  )
  const changes: HeartbeatOptions[] = []
  const controller = new DetectionController(options, {
    transport: {
      peers: () => [{ ...link.now(), watched: true } as PeerStatus],
      setHeartbeat: (heartbeat) => void changes.push(heartbeat),
    },
    clock,
    others: () => 1,
    publish: () => {},
  })
  controller.start()
  const { windowSize } = options.heartbeat
  /** Takes one sample after the given heartbeats and jitter. */
  const look = (beats: number, jitterMs: number) => {
    link.beats(beats, { jitterMs })
    clock.runFor(10_000)
  }
  look(windowSize, 1)
  while (changes.length === 0) look(windowSize, 40)
  for (let looks = 1; looks < 10; looks++) look(windowSize / 10, 120)
  expect(changes).toHaveLength(1)
  for (let looks = 1; looks < 10; looks++) look(windowSize, 120)
  expect(changes.length).toBeGreaterThan(1)
  controller.stop()
  expect(clock.nextEventMs()).toBeUndefined()
})
