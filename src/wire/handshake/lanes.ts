/** The names of the lanes, and of the reasons why one stays on TCP. */

/** A connection for user messages. Each lane has its own socket, separate from the control link. */
export type DataLane = 'ordinary' | 'large'

/** Any lane that a transport can open. The system lanes carry skein's own traffic, such as leases and locks. */
export type LaneName = DataLane | 'system' | 'systemLarge'

/**
 * Why a lane stayed on TCP although both processes report the same host:
 * - `noSocket`: the Unix socket failed, for lack of file descriptors or because of a sandbox.
 * - `proxy`: the connection passes through a proxy or NAT.
 * - `otherHost`: the peer's address is not local, so its machine is a clone of this one.
 * - `stranger`: the process on the Unix socket failed authentication, or runs as an unexpected user.
 */
export type WhyNotUnix = (typeof WHY_NOT_UNIX)[number]
export const WHY_NOT_UNIX = ['noSocket', 'proxy', 'otherHost', 'stranger'] as const
