/** Every bound of discovery, in one place. All times are in milliseconds. */
export const DISCOVERY_LIMITS = {
  /** Contact points of one answer: as many as a cluster may have members. */
  contactPointsMax: 12_288,
  pathBytesMax: 4096,
  /** Of a file with contact points: enough for the most of them with the longest host names. */
  fileBytesMax: 4 * 1024 * 1024,
  /** How often a watched file is looked at. */
  fileIntervalMs: 1000,
  nameServersMax: 16,
  /** How long a name server may take for the first try, and how often it is tried. */
  nameServerTimeoutMs: 1000,
  nameServerTries: 3,
  /** EndpointSlices asked for at once. Each has 100 endpoints unless the cluster is set up for more, 1000 at most. */
  slicesPerPage: 20,
  /** Of one page: twenty of the largest slices. */
  pageBytesMax: 16 * 1024 * 1024,
  /** Half-empty slices of the most contact points fit, in both address families. */
  pagesMax: 64,
  /** Of a token or a certificate mounted into a pod. */
  credentialBytesMax: 1024 * 1024,
  /** How long the Kubernetes API may be silent. */
  apiSilenceMs: 10_000,
  /** The longest `Retry-After` of the Kubernetes API that is kept to; after that it is asked whatever it said. */
  apiRetryAfterMaxMs: 60_000,
  /** What is quoted of an error that the Kubernetes API explains. */
  apiMessageMax: 500,
  aggregatePartsMax: 16,
  /** Default of `keepMs`: how long an answer stands in for those that fail after it. */
  aggregateKeepMs: 60_000,
  /** Of a zone and of a machine, as members take them. */
  siteNameBytesMax: 63,
} as const
