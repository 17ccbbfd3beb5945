// skein's public API on the native transport as it is by default: between processes of one host, over a Unix socket.
import { peerOn } from './skein.mjs'

export const name = 'skein-unix'
export const { modes, missing, serve, connect } = peerOn('native', () => ({ unixSockets: true }))
