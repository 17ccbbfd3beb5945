/**
 * A transporter and a discoverer for moleculer: its nodes talk directly, and the cluster says which of them live. Needs the package
 * `moleculer`.
 * @module skein/moleculer
 */
import '../../platform/node-version.js'

export { SkeinDiscoverer } from './discoverer.js'
export { SkeinTransporter } from './transporter.js'
