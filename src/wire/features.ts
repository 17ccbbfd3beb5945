/**
 * The features that older peers lack: the first release of each, and the sign by which a node detects it. The
 * signs of released features never change. `MemberFeatures` answers questions about members from this table.
 */
import { DataFlag } from './generated/data-flag.js'
import { HelloFeature } from './generated/hello-feature.js'

const RELEASES = ['0.1.0', '0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0'] as const
type Release = (typeof RELEASES)[number]

/**
 * - `listed`: the member names the feature in its response on `FEATURES_TOPIC`. Prefer this for new features.
 * - `helloBit`, `resumeFlag`: a bit in the handshake of a control link, or of a lane.
 * - `field`: a field that older peers omit.
 * - `handler`: a topic for which older peers have no handler.
 * - `errorText`: the error with which older peers respond.
 */
type Sign =
  | { readonly sign: 'listed' }
  | { readonly sign: 'helloBit' | 'resumeFlag'; readonly bit: number }
  | { readonly sign: 'field'; readonly field: string }
  | { readonly sign: 'handler'; readonly topic: string }
  | { readonly sign: 'errorText'; readonly text: string }

/** An empty request. The topic keeps its name from 0.4.0, which responds with an empty list. */
export const FEATURES_TOPIC = 'skein:snapshots:reads-changes'

export const FEATURES = {
  viewDigests: { since: '0.2.0', sign: 'field', field: 'the view digest of an epoch acknowledgement' },
  entityLists: { since: '0.2.0', sign: 'errorText', text: 'this message names no entity' },
  locks: { since: '0.2.0', sign: 'handler', topic: 'skein:lock-holder' },
  mayRunQueries: { since: '0.2.0', sign: 'handler', topic: 'skein:may-run' },
  membershipQuestions: { since: '0.2.0', sign: 'handler', topic: 'skein:member' },
  snapshotWitnesses: { since: '0.2.0', sign: 'handler', topic: 'skein:snapshots:witness' },
  snapshotRepairs: { since: '0.2.0', sign: 'handler', topic: 'skein:snapshots:copy' },
  relays: { since: '0.2.0', sign: 'handler', topic: 'skein:relay' },
  requestDelegates: { since: '0.2.0', sign: 'handler', topic: 'skein:ask' },
  clientViews: { since: '0.2.0', sign: 'handler', topic: 'skein:view' },
  leases: { since: '0.3.0', sign: 'handler', topic: 'skein:authority' },
  indexRelay: { since: '0.3.0', sign: 'handler', topic: 'skein:snapshots:index' },
  ownershipQueries: { since: '0.3.0', sign: 'handler', topic: 'skein:ownership' },
  systemLanes: { since: '0.4.0', sign: 'helloBit', bit: HelloFeature.systemLanes },
  reassignsTopics: { since: '0.4.0', sign: 'resumeFlag', bit: DataFlag.reassignsTopics },
  /** Whether a member knows these rules. The authority record decides whether they are in force. */
  isolatingRules: { since: '0.4.0', sign: 'field', field: '`rules` in the messages of the authority' },
  savedChanges: { since: '0.4.0', sign: 'handler', topic: FEATURES_TOPIC },
  appendedChanges: { since: '0.4.0', sign: 'handler', topic: 'skein:snapshots:append' },
  entityCommands: { since: '0.5.0', sign: 'field', field: '`rows` in the response to a shard query' },
  unitTenures: { since: '0.5.0', sign: 'field', field: '`tenure` in the owner record of a unit' },
  cardMembers: { since: '0.5.0', sign: 'field', field: 'the members in a cluster card' },
  redisKeyPrefix: { since: '0.5.0', sign: 'listed' },
  flowControl: { since: '0.5.0', sign: 'resumeFlag', bit: DataFlag.flowControl },
  sessionFailures: { since: '0.5.0', sign: 'resumeFlag', bit: DataFlag.sessionFailures },
  handlerReports: { since: '0.5.0', sign: 'resumeFlag', bit: DataFlag.handlerReports },
  lateAcks: { since: '0.5.0', sign: 'resumeFlag', bit: DataFlag.lateAcks },
  accessChecks: { since: '0.5.0', sign: 'listed' },
  importChecks: { since: '0.6.0', sign: 'field', field: '`rows` in the response to a `check` command' },
  /** The bit has no other meaning in a `resume`. */
  markedSends: { since: '0.6.0', sign: 'resumeFlag', bit: DataFlag.first },
  quorumSteps: { since: '0.7.0', sign: 'field', field: '`knowsQuorumSteps` in a member entry or a presence' },
  standIns: { since: '0.7.0', sign: 'field', field: '`renews` in an entry of the snapshot index' },
} as const satisfies Record<string, Sign & { readonly since: Release }>

export type Feature = keyof typeof FEATURES

/** The features that a release lacks. */
export function featuresAfter(release: Release): readonly Feature[] {
  const isLater = (feature: Feature) => RELEASES.indexOf(FEATURES[feature].since) > RELEASES.indexOf(release)
  return (Object.keys(FEATURES) as Feature[]).filter(isLater)
}

/** A member's response on `FEATURES_TOPIC`. */
export type FeatureList = readonly string[] | 'noHandler'

/** Lists every feature, so that a member can be asked about one whose own sign has not been seen. */
export function encodeFeatureList(): string {
  return Object.keys(FEATURES).join(' ')
}

export function decodeFeatureList(bytes: Uint8Array): FeatureList {
  return new TextDecoder().decode(bytes).split(' ')
}

/** Undefined if the response does not tell, because both the member and the feature are older than the topic. */
export function isInList(list: FeatureList, feature: Feature): boolean | undefined {
  const releasesAfterTopic =
    RELEASES.indexOf(FEATURES[feature].since) - RELEASES.indexOf(FEATURES.savedChanges.since)
  if (list === 'noHandler') return releasesAfterTopic < 0 ? undefined : false
  return releasesAfterTopic <= 0 || list.includes(feature)
}
