/** The messages between Socket.IO servers: those of its cluster adapter, and skein's additions. */
import * as library from 'socket.io-adapter'
import { checkFramework } from '../versions.js'

// Named imports would fail on an old version before this check could explain why.
checkFramework('socket.io-adapter', library.ClusterAdapter !== undefined && library.MessageType !== undefined)

export const Adapter: typeof library.Adapter = library.Adapter
export const ClusterAdapter: typeof library.ClusterAdapter = library.ClusterAdapter

/** The library's message types, and those that this adapter adds. */
export const MessageType = {
  ...library.MessageType,
  /** A starting server introduces itself. It is sent as a request, which fails on members without a server. */
  GREETING: 100,
  RESTORE_SESSION: 101,
  RESTORE_SESSION_RESPONSE: 102,
  /** A closing server passes its recoverable sessions to another one. */
  HAND_OVER_SESSIONS: 103,
  /** Replaces a response that cannot be sent, such as one with circular data. */
  RESPONSE_FAILURE: 104,
} as const

export type MessageType = number
