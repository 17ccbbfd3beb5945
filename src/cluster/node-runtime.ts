/** Builds the interfaces through which services and operating tools use a member. */
import { InvalidOptionError } from '../base/options/invalid-option.js'
import type { Logger } from '../base/options/types.js'
import type { ShellClock } from '../base/time/clock.js'
import { decideAll } from '../membership/downing/decide-all.js'
import { formationFacts } from '../membership/founding/formation-facts.js'
import type { ClusterState, Member } from '../membership/model/model.js'
import type { NamingOperator } from './entity-operator.js'
import type { NodeParts, Supervisor } from './lifecycle/supervisor.js'
import type { Operator } from './operator.js'
import type { ResolvedOptions } from './options/member-options.js'
import type { NodeRuntime, ServiceCluster } from './service-runtime.js'

export interface MemberRuntime extends NodeRuntime {
  /** Equals `detection().set.silenceMs`, without the cost of a report. */
  silenceMs(): number
  /** Re-evaluates pending `until` predicates after a change that has no event. */
  changed(): void
  throwIfClosed(): void
}

export function createRuntime(supervisor: Supervisor, parts: NodeParts, logger: Logger): MemberRuntime {
  const { clock, random, dateMs = Date.now, alarmDateMs } = parts
  const { node, hub, topics, messaging } = supervisor
  return {
    cluster: new SharedStateCluster(node, supervisor),
    shutdown: supervisor.exit.sequence,
    reach: messaging,
    meter: messaging.meter,
    interceptors: topics.interceptors,
    routing: messaging.routing,
    flow: topics.flow,
    clock,
    random,
    logger,
    dateMs,
    alarmDateMs,
    taskFailed: (source, error) => supervisor.exceptions?.warn(source, error),
    publish: (event) => hub.publish(event),
    sendAtExit: (topic, bytes) => messaging.sendAtExit(topic, bytes),
    witnessLinks: () => supervisor.current.witnessLinks,
    formation: formationFacts({
      tracker: () => supervisor.current.machine.formation,
      submit: (input) => supervisor.current.submit(input),
      nowMs: () => clock.nowMs(),
    }),
    affiliationOf: (uid) => supervisor.current.machine.affiliationOf?.(uid) ?? 'forgotten',
    reportedDate: () => supervisor.current.machine.reportedDate?.(),
    draining: () => supervisor.current.endpoints.user.draining.signal,
    lendsBytes: topics.options.lendBytes,
    setSubscribers: (topic, handler) => topics.setSubscribers(topic, handler),
    silenceMs: () => supervisor.current.detection.silenceMs,
    changed: () => hub.changed(),
    throwIfClosed: () => supervisor.throwIfClosed(),
  }
}

/** Creates the operator API of a member without services. `SkeinNode` replaces the methods that concern them. */
export function createOperator(
  supervisor: Supervisor,
  { downing }: ResolvedOptions,
  clock: ShellClock,
): Operator & NamingOperator {
  const { messaging, externalRouters } = supervisor
  return {
    troubles: () => supervisor.current.machine.troubles(clock.nowMs()),
    authority: () => undefined,
    waits: () => ({ listed: [], omitted: 0 }),
    faults: () => [],
    ownership: async () => {
      supervisor.throwIfClosed()
      return { units: [], locks: [], unanswered: 0, isTruncated: false }
    },
    calls: () => messaging.callReport(clock.nowMs(), externalRouters.avoided()),
    measureCalls: () => messaging.meter.start(clock),
    entities: (name) => {
      throw new InvalidOptionError('name', name, 'a sharded type, but this member has no services')
    },
    entityLoads: () => [],
    survey: async () => ({ entities: [], unknown: [] }),
    storedNames: async () => {
      throw new InvalidOptionError('action', 'names', 'a member that has services')
    },
    exportAll: async function* () {},
    whatIf: () => decideAll(supervisor.current.machine.downingObservation(), downing),
    recordBeats: (listener) => {
      supervisor.throwIfClosed()
      return supervisor.beats.listen(listener)
    },
  }
}

/**
 * The node as its services see it. Its `state` has the member lists that the nodes of one process share, not
 * copies, so whatever services cache per list is shared too.
 */
class SharedStateCluster implements ServiceCluster {
  constructor(
    private readonly node: ServiceCluster,
    private readonly source: { readonly sharedState: ClusterState },
  ) {
    this.on = node.on.bind(node)
  }

  get state(): ClusterState {
    return this.source.sharedState
  }

  get self(): Member {
    return this.node.self
  }

  get closed(): Promise<unknown> {
    return this.node.closed
  }

  readonly on: ServiceCluster['on']
  readonly once: ServiceCluster['once'] = (...args) => this.node.once(...args)
  readonly off: ServiceCluster['off'] = (...args) => this.node.off(...args)
  readonly handle: ServiceCluster['handle'] = (...args) => this.node.handle(...args)
  readonly handleStream: ServiceCluster['handleStream'] = (...args) => this.node.handleStream(...args)
  readonly send: ServiceCluster['send'] = (...args) => this.node.send(...args)
  readonly peer: ServiceCluster['peer'] = (to) => this.node.peer(to)
  readonly request: ServiceCluster['request'] = (...args) => this.node.request(...args)
  readonly stream: ServiceCluster['stream'] = (...args) => this.node.stream(...args)
}
