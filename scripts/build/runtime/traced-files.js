// Never executed. The library loads these files and packages by computed names, to keep them out of
// applications' bundles. This list lets file tracers such as @vercel/nft copy them into a standalone build.
import 'classic-level'
import { fileURLToPath } from 'node:url'

export const files = [
  fileURLToPath(new URL('../../prebuilds', import.meta.url)),
  fileURLToPath(new URL('../../build/Release/skein.node', import.meta.url)),
  fileURLToPath(new URL('../operate/management/dashboard', import.meta.url)),
  fileURLToPath(new URL('../operate/management/openapi.json', import.meta.url)),
]

export const optionalPeers = () => [
  import('@prometheus-io/client'),
  import('node-cron'),
  import('prom-client'),
  import('uWebSockets.js'),
]
