/** Transfers Unix sockets from Node to the addon, which polls them like TCP lanes. */
import type { Socket } from 'node:net'
import { UNIX_LIMITS } from '../limits.js'
import type { UnixPorts } from '../unix/lane-move.js'
import type { Addon } from './addon.js'
import { LaneSockets } from './lane-sockets.js'

export function nativeUnixPorts(addon: Addon): UnixPorts {
  return {
    adopt: (socket) => {
      const index = addon.unix.adopt(descriptorOf(socket), UNIX_LIMITS.sendBufferBytes)
      // This closes only Node's descriptor. The addon's duplicate keeps the connection open.
      socket.destroy()
      return LaneSockets.of(addon).at(index, true)
    },
    userAt: (socket) => addon.unix.userAt(descriptorOf(socket)),
  }
}

/** Reads a private Node field. If it is missing, adoption fails and the lane stays on TCP. */
function descriptorOf(socket: Socket): number {
  return (socket as Socket & { _handle?: { fd?: number } | null })._handle?.fd ?? -1
}
