// The node:net baseline over a Unix socket.
import { unixPath } from '../unix-path.mjs'
import { serve as serveAt } from './net.mjs'

export { connect, modes } from './net.mjs'
export const name = 'net-unix'
export const serve = (handlers) => serveAt(handlers, unixPath())
