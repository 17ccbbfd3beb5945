/** Unix sockets that Node has made become lanes of the addon, which polls them as it polls those on TCP. */
import type { Socket } from 'node:net'
import { UNIX_LIMITS } from '../limits.js'
import type { UnixPorts } from '../unix/lane-move.js'
import type { Addon } from './addon.js'
import { LaneSockets } from './lane-sockets.js'

export function nativeUnixPorts(addon: Addon): UnixPorts {
  return {
    adopt: (socket) => {
      const index = addon.unix.adopt(descriptorOf(socket), UNIX_LIMITS.sendBufferBytes)
      // Closes Node's descriptor only: the connection lives on in the duplicate.
      socket.destroy()
      return LaneSockets.of(addon).at(index, true)
    },
    userAt: (socket) => addon.unix.userAt(descriptorOf(socket)),
  }
}

/** Node has no public name for it. Where it is missing the addon finds no socket, and the lane stays on TCP. */
function descriptorOf(socket: Socket): number {
  return (socket as Socket & { _handle?: { fd?: number } | null })._handle?.fd ?? -1
}
