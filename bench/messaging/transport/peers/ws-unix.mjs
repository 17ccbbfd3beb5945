// ws at both ends, over a Unix socket.
import { unixPath } from '../unix-path.mjs'
import { serve as serveAt } from './ws.mjs'

export { connect, modes } from './ws.mjs'
export const name = 'ws-unix'
export const serve = (handlers) => serveAt(handlers, unixPath())
