/**
 * `skein/management`: inspect and operate a node over HTTP and WebSocket.
 *
 * @module skein/management
 */
import '../../base/platform/node-version.js'

export type { ManagementExtras } from './answers.js'
export type { MetricsRegistry } from './metrics.js'
export { MANAGEMENT_PORT, type ManagementOptions } from './options.js'
export { type ManagementServer, openManagement, serveManagement } from './server.js'
