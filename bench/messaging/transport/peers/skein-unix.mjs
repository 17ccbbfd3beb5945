// skein's public API on the native transport over a Unix socket, the default within one host.
import { peerOn } from './skein.mjs'

export const name = 'skein-unix'
export const { modes, missing, serve, connect } = peerOn('native', () => ({ unixSockets: true }))
