/**
 * The node as its services see it. Its `state` has the member lists that the nodes of one process share, not
 * copies, so whatever services cache per list is shared too.
 */
import type { ClusterState, Member } from '../membership/model/model.js'
import type { ServiceCluster } from './service-runtime.js'

export class SharedStateCluster implements ServiceCluster {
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
