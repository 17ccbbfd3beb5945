/** The size, count and time limits of discovery. */
export const DISCOVERY_LIMITS = {
  /** Contact points per lookup. Equal to the maximum cluster size. */
  contactPointsMax: 12_288,
  pathBytesMax: 4096,
  /** Size of a discovery file. Fits `contactPointsMax` entries with the longest host names. */
  fileBytesMax: 4 * 1024 * 1024,
  /** Default polling interval of a watched file. */
  fileIntervalMs: 1000,
  nameServersMax: 16,
  /** Default timeout of the first query to a name server. */
  nameServerTimeoutMs: 1000,
  nameServerTries: 3,
  /** EndpointSlices per request. A slice has up to 100 endpoints by default, and 1,000 at most. */
  slicesPerPage: 20,
  /** Size of one API response. Fits a page of the largest slices. */
  pageBytesMax: 16 * 1024 * 1024,
  /** Fits `contactPointsMax` dual-stack pods in half-empty slices. */
  pagesMax: 64,
  /** Size of a mounted token or certificate file. */
  credentialBytesMax: 1024 * 1024,
  /** An arbiter reads these files again when they are this old, and after a failed request. */
  credentialRefreshMs: 60_000,
  /** Socket inactivity timeout of a Kubernetes lookup. */
  apiSilenceMs: 10_000,
  /** A longer `Retry-After` is shortened to this. */
  apiRetryAfterMaxMs: 60_000,
  /** Characters quoted from a server's error message. */
  apiMessageMax: 500,
  aggregatePartsMax: 16,
  /** Default of `keepMs`. */
  aggregateKeepMs: 60_000,
  /** Length of the options `zone` and `host` of a member. */
  siteNameBytesMax: 63,
} as const
