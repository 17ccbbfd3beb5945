/**
 * A Socket.IO adapter that connects servers through the cluster. Requires the package `socket.io-adapter`.
 * @module skein/socket.io
 */
import '../../../base/platform/node-version.js'

export { createAdapter, type SocketIoAdapterOptions } from './create-adapter.js'
