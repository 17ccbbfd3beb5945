/** Waiting for a removal leaves nothing behind, however it ends. */
import { expect, it } from 'vitest'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import type { ShellEventType } from '../../src/cluster/events/events.js'
import { EventHub, type Listener } from '../../src/cluster/events/hub.js'
import { Removals } from '../../src/cluster/lifecycle/graceful-exit.js'
import type { ClusterState, Member } from '../../src/membership/model/model.js'
import { silent } from '../../src/transport/network-options.js'

class CountedHub extends EventHub {
  subscriptions = 0

  override on<T extends ShellEventType>(type: T, listener: Listener<T>): void {
    this.subscriptions += 1
    super.on(type, listener)
  }

  override off<T extends ShellEventType>(type: T, listener: Listener<T>): void {
    this.subscriptions -= 1
    super.off(type, listener)
  }
}

it('cleans up after a removal, a close or a timeout, repeatedly', async () => {
  const clock = new VirtualClock()
  const hub = new CountedHub({ cluster: 'c', nodeId: 'n1', uid: '0000000000000001', logger: silent })
  const removals = new Removals(hub, clock, () => ({ blockers: [] }) as unknown as ClusterState)
  const member = { uid: '0000000000000002', nodeId: 'n2', address: { host: 'h', port: 1 } } as Member
  const endings = [
    [undefined, () => hub.publish({ type: 'memberRemoved', member, cause: 'left' })],
    ['ERR_SKEIN_CLOSED', () => hub.publish({ type: 'closed', reason: 'left', detail: '' })],
    ['ERR_SKEIN_LEAVE_TIMEOUT', () => clock.runFor(5000)],
  ] as const
  for (const [code, end] of [...endings, ...endings]) {
    const removal = removals.of(member, 5000).then(
      () => undefined,
      (error) => error.code,
    )
    expect(hub.subscriptions).toBeGreaterThan(0)
    end()
    expect(await removal).toBe(code)
    expect([hub.subscriptions, clock.nextEventMs()]).toEqual([0, undefined])
  }
})
