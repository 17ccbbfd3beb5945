/** Validates and flattens transport options for the addon, which does not check them. */
import { isUid } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { TRANSPORT_LIMITS } from '../limits.js'
import { checkSecrets } from '../option-checks.js'
import type { TransportOptions } from '../transport.js'
import type { NativeOptions } from './addon.js'

/** Throws `ERR_SKEIN_INVALID_OPTION` if a value does not fit in a hello. `randomSeed` is 16 hex digits. */
export function toNativeOptions(options: TransportOptions, randomSeed: string): NativeOptions {
  const { identity, listen, advertise, heartbeat, dial } = options
  if (!isUid(identity.uid)) throw invalidOption('identity.uid', identity.uid, '16 lower-case hex digits')
  checkSecrets(options.secrets)
  checkBytes('identity.cluster', identity.cluster, TRANSPORT_LIMITS.clusterNameBytesMax)
  checkBytes('identity.nodeId', identity.nodeId, TRANSPORT_LIMITS.nodeIdBytesMax)
  checkBytes('listen.host', listen.host, TRANSPORT_LIMITS.hostBytesMax)
  if (advertise !== undefined) checkBytes('advertise.host', advertise.host, TRANSPORT_LIMITS.hostBytesMax)
  return {
    ...identity,
    ...listen,
    ...(advertise === undefined ? {} : { advertisedHost: advertise.host, advertisedPort: advertise.port }),
    heartbeat,
    dial,
    randomSeed,
    ...(options.hasSystemLanes === true && { hasSystemLanes: true }),
    ...(options.isStandalone === true && { isStandalone: true }),
    ...(options.dialsOnly === true && { dialsOnly: true }),
    secrets: options.secrets ?? [],
    ...(options.isNetworkTrusted === true && { isNetworkTrusted: true }),
  }
}

function checkBytes(path: string, text: string, bytesMax: number): void {
  if (Buffer.byteLength(text) > bytesMax)
    throw invalidOption(path, text, `at most ${bytesMax} bytes of UTF-8`)
}

export function invalidOption(path: string, value: string, expected: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_INVALID_OPTION',
    `${path} is ${JSON.stringify(value)}, expected ${expected}`,
  )
}
