/** Tells the targets of a service without a cluster from the role or options of a router over members. */
import { isIP } from 'node:net'
import { parseAddress } from '../../base/address.js'
import { splitList } from '../../base/options/checks.js'
import type { Member } from '../../membership/model/model.js'
import type { RouterTarget } from '../../messaging/instances/targets.js'

/** A role may be any text, such as `shard:1`. So a string is an address only if its host cannot be a plain word. */
export function isServiceTarget(given: unknown, members: () => readonly Member[]): given is RouterTarget {
  if (typeof given === 'object' && given !== null)
    return Array.isArray(given) || 'lookup' in given || 'host' in given
  if (typeof given !== 'string' || !given.includes(':')) return false
  const hosts = splitList(given).map((one) => parseAddress(one)?.host ?? '')
  const isHost = (host: string) => host === 'localhost' || isIP(host) !== 0 || /\.[a-z][^.]*\.?$/i.test(host)
  return hosts.every(isHost) && !members().some(({ roles }) => roles.includes(given))
}
