/** `connectCluster`: validates a client's options, starts it and waits for its first member list. */

import { X509Certificate } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { type Address, formatAddress } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { abortSignal, address, addressList, isUnspecified, text } from '../../base/options/checks.js'
import { namesOf, Reader } from '../../base/options/reader.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import type { AddressInput, AddressListInput } from '../../base/options/types.js'
import { addressTowards } from '../../base/platform/route.js'
import { systemClock } from '../../base/time/clock.js'
import { SeedOutcomes } from '../../cluster/lifecycle/join-failure.js'
import { systemSources } from '../../cluster/lifecycle/sources.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'
import { callTimeout } from '../../messaging/check-options.js'
import { textOf } from '../../messaging/failures.js'
import type { ClusterClient } from '../../operate/client/client.js'
import { alternativeNames, isForHost } from '../../transport/certificate-hosts.js'
import { DIAL_DEFAULTS } from '../../transport/defaults.js'
import { TRANSPORT_LIMITS } from '../../transport/limits.js'
import { createNetTransport } from '../../transport/net/net-transport.js'
import { readAdmission } from '../../transport/network-options.js'
import { refuseOpenListener } from '../../transport/open-listener.js'
import { type CreateTransportOptions, planTransport } from '../create-transport.js'
import { CLIENT_LIMITS } from './limits.js'
import { LiveClient } from './live-client.js'
import type { ClientEnvironment } from './member-connections.js'

export interface ConnectOptions
  extends Omit<CreateTransportOptions, 'name' | 'listen' | 'heartbeat' | 'setup' | 'management'> {
  /** The cluster name. */
  readonly name: string
  /** The addresses of 1 to 64 members, under any host name that reaches them. One must respond. */
  readonly contacts: AddressListInput
  /** Members may connect here to restore a connection. Default: a free port on the route to the contacts. */
  readonly listen?: AddressInput | undefined
  /** The zone of this process, for the `preferZone` option of routers. Default: none. */
  readonly zone?: string | undefined
  /** How long to wait for the first member list, in milliseconds. Default: 10,000. */
  readonly timeoutMs?: number | undefined
  /** Aborts the connection attempt with `ERR_SKEIN_ABORTED`. */
  readonly signal?: AbortSignal | undefined
}

const KNOWN = namesOf<ConnectOptions>({
  name: true,
  contacts: true,
  zone: true,
  timeoutMs: true,
  signal: true,
  listen: true,
  advertise: true,
  nodeId: true,
  transport: true,
  unixSockets: true,
  dial: true,
  secret: true,
  tls: true,
  messaging: true,
  logger: true,
})

/**
 * Connects to a cluster without joining it, and resolves once the member list has arrived. A client is not
 * monitored and does not count towards a quorum.
 *
 * Rejects with `ERR_SKEIN_INVALID_OPTION`, `_ADDON_LOAD`, `_BIND`, `_UNREACHABLE` or `_ABORTED`, after
 * releasing all resources.
 *
 * ```ts
 * await using client = await connectCluster({ name: 'shop', contacts: ['10.0.0.5:7355'], secret })
 * const order = await client.router('orders').request(getOrder, { id: '7' })
 * ```
 */
export function connectCluster(options: ConnectOptions): Promise<ClusterClient> {
  return connectWithEnvironment(options, { ...systemSources, clock: systemClock })
}

/** Tests pass a virtual clock and seeded sources. */
export async function connectWithEnvironment(
  options: ConnectOptions,
  environment: ClientEnvironment,
): Promise<ClusterClient> {
  const reader = new Reader(options, '', KNOWN, new Map())
  const name = reader.required('name', text(TRANSPORT_LIMITS.clusterNameBytesMax))
  const contacts = reader.required('contacts', addressList(1, CLIENT_LIMITS.contactsMax))
  const zone = reader.optional('zone', text(CORE_LIMITS.siteNameBytesMax), undefined)
  const timeoutMs = reader.optional('timeoutMs', callTimeout, CLIENT_LIMITS.connectMs)
  const signal = reader.optional('signal', abortSignal, undefined)
  const { contacts: _contacts, zone: _zone, timeoutMs: _timeoutMs, signal: _signal, ...rest } = options
  // Use a short backoff, so that the client finds a restarted cluster within a second.
  const dial = options.dial ?? { backoffMaxMs: DIAL_DEFAULTS.backoffWatchedMaxMs }
  const contactOutcomes = new SeedOutcomes(contacts)
  const addresses = await ownAddresses(reader, contacts)
  const plan = planTransport({ ...rest, dial, ...addresses }, true, environment.nextUid)
  if (typeof options.transport !== 'function') await refuseOpenListener(plan.settings)
  const transport = (plan.create ?? createNetTransport)(plan.settings)
  const client = new LiveClient({
    ...plan,
    ...environment,
    transport,
    contacts,
    zone,
    host: addresses.advertise.host,
    tls: readAdmission(reader).tls,
  })
  let timer: { cancel(): void } | undefined
  let onAbort = () => {}
  try {
    await new Promise<void>((resolve, reject) => {
      const fail = (what: string, retryable: boolean) => {
        const why = `${what} (${[client.fault, contactOutcomes].filter(Boolean).join('; ')}). Nothing is connected`
        reject(new SkeinError('ERR_SKEIN_UNREACHABLE', why, { retryable }))
      }
      onAbort = () =>
        reject(
          new SkeinError('ERR_SKEIN_ABORTED', 'connecting was aborted by its signal. Nothing is connected'),
        )
      if (signal?.aborted === true) return onAbort()
      whenAborted(signal, onAbort)
      timer = environment.clock.schedule(timeoutMs, () =>
        fail(`no member of ${JSON.stringify(name)} has answered within ${timeoutMs} ms`, true),
      )
      const refusing = new Set<string>()
      client
        .start((event) => {
          // Skip `linkUp`: its diagnostic text applies only to joins.
          if (event.type !== 'linkUp') contactOutcomes.note(event)
          if (
            event.type === 'gated' &&
            event.reason === 'handshake' &&
            contactOutcomes.isRefusing(event.address)
          )
            refusing.add(formatAddress(event.address))
          if (refusing.size === contacts.length)
            fail(`no contact of ${JSON.stringify(name)} accepts this client`, false)
        })
        .then(resolve, reject)
    })
    return client
  } catch (error) {
    await client.close()
    throw error
  } finally {
    timer?.cancel()
    forgetAbort(signal, onAbort)
  }
}

async function ownAddresses(
  reader: Reader,
  contacts: readonly Address[],
): Promise<{ listen: Address; advertise: Address }> {
  const { tls } = readAdmission(reader)
  const given = reader.optional('advertise', address(0), undefined)
  const listen = reader.optional('listen', address(0), undefined) ?? {
    host: await hostTowards(contacts),
    port: 0,
  }
  if (given !== undefined) return { listen, advertise: given }
  const host = isUnspecified(listen.host) ? await hostTowards(contacts) : listen.host
  return {
    listen,
    advertise: { host: tls === undefined ? host : hostOfCertificate(tls.cert, host), port: listen.port },
  }
}

// Chooses the default listen and advertised hosts of a client.

/** Returns the local address that routes to a contact. */
async function hostTowards(contacts: readonly Address[]): Promise<string> {
  const towards = async ({ host, port }: Address) =>
    addressTowards({ host: (await lookup(host)).address, port })
  return Promise.any(contacts.map(towards)).catch(({ errors }: AggregateError) => {
    const why = `there is no route to any contact (${errors.map(textOf).join('; ')}). Nothing was started`
    throw new SkeinError('ERR_SKEIN_UNREACHABLE', why, { retryable: true })
  })
}

/**
 * Members require the advertised host to match the certificate. Returns `host` if it matches, and otherwise
 * the certificate's first alternative name without a wildcard, if it has one.
 */
function hostOfCertificate(pem: string, host: string): string {
  const certificate = new X509Certificate(pem)
  if (isForHost(certificate, host)) return host
  return alternativeNames(certificate).find((name) => !name.includes('*')) ?? host
}
