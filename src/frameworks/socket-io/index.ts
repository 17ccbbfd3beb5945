/**
 * An adapter for Socket.IO: its servers reach each other's clients through the cluster. Needs the package `socket.io-adapter`.
 * @module skein/socket.io
 */
import '../../platform/node-version.js'

export { createAdapter, type SocketIoAdapterOptions } from './create-adapter.js'
