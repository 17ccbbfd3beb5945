/** Parses the `kind:value` syntax of `--discovery` and `SKEIN_DISCOVERY`. */
import type { Discovery } from '../../discovery/discovery.js'
import { dnsDiscovery } from '../../discovery/dns.js'
import { fileDiscovery } from '../../discovery/file.js'
import { staticDiscovery } from '../../discovery/static.js'
import { BadSetting } from './bad-setting.js'

export const DISCOVERY_SYNTAX = 'static:<host:port,...>, dns:<name>, file:<path> or kubernetes:<service>'

export function parseDiscovery(text: string, kubernetes = lazyKubernetes): Discovery {
  const [, kind, value = ''] = /^(\w+):(.+)$/.exec(text) ?? []
  if (kind === 'static') return staticDiscovery(value.split(',').map((point) => point.trim()))
  if (kind === 'dns') return dnsDiscovery({ name: value })
  if (kind === 'file') return fileDiscovery(value)
  if (kind === 'kubernetes') return kubernetes(value)
  throw new BadSetting(`expected ${DISCOVERY_SYNTAX}`)
}

/** Loads the Kubernetes client at the first lookup, so that importing `skein` does not load `node:https`. */
function lazyKubernetes(service: string): Discovery {
  let loaded: Discovery | undefined
  return {
    name: `kubernetes ${service}`,
    lookup: async (signal) => {
      loaded ??= (await import('../../discovery/kubernetes.js')).kubernetesDiscovery({ service })
      return loaded.lookup(signal)
    },
  }
}
