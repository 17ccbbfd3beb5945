/**
 * A transporter and discoverer for moleculer. Brokers communicate directly, and cluster membership replaces
 * their heartbeats. Requires the package `moleculer`.
 * @module skein/moleculer
 */
import '../../../base/platform/node-version.js'

export { SkeinDiscoverer } from './discoverer.js'
export { SkeinTransporter } from './transporter.js'
