/**
 * The cluster sizes at which the protocols change. They are no options, because all members must agree on them.
 * The simulator lowers them, so that a few nodes run the code of a large cluster.
 */
export interface SizeThresholds {
  /** With more peers, the directory forwards updates, and the snapshot index goes through the coordinator. */
  readonly fewPeersMax: number
  /** A cluster is *large* from this size on: gossip takes several hops, and cluster-wide answers are expensive. */
  readonly largeFromMembers: number
  /** With more peers, the directory uses fewer neighbours, and the coordinator broadcasts owner records. */
  readonly densePeersMax: number
}

export const SIZE_THRESHOLDS: SizeThresholds = { fewPeersMax: 8, largeFromMembers: 32, densePeersMax: 128 }

export function sizesOf({ sizes }: { readonly sizes?: SizeThresholds | undefined }): SizeThresholds {
  return sizes ?? SIZE_THRESHOLDS
}
