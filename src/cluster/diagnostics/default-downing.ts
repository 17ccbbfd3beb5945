/** Warns a user who has not chosen a downing strategy, once the default `manual()` prevents a failover. */
import type { ClusterState } from '../../core/model/model.js'
import type { ShellClock } from '../../time/clock.js'
import type { EventHub } from '../events/hub.js'

export const DEFAULT_DOWNING_ADVICE =
  'no `downing` option is set, so the default is manual(): an unreachable member is not removed, and its units ' +
  'do not fail over, until it restarts or an operator downs it (`skein down`, cluster.down()). For automatic ' +
  'failover, set `downing: keepMajority()` (agent: --downing keepMajority) on all nodes'

/** A shorter outage is probably a restart, which needs no downing. */
const WARN_AFTER_MS = 5000

export function warnOfDefaultDowning(hub: EventHub, clock: ShellClock, state: () => ClusterState): void {
  let timer: { cancel(): void } | undefined
  const onUnreachable = () => {
    timer ??= clock.schedule(WARN_AFTER_MS, () => {
      timer = undefined
      if (state().unreachable.length === 0) return
      hub.off('unreachable', onUnreachable)
      hub.publish({ type: 'downingWarning', strategy: 'manual', warning: DEFAULT_DOWNING_ADVICE })
    })
  }
  hub.on('unreachable', onUnreachable)
  hub.on('closed', () => timer?.cancel())
}
