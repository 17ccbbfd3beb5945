/** Chooses the default listen and advertised hosts of a client. */
import { X509Certificate } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import type { Address } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { textOf } from '../../messaging/failures.js'
import { alternativeNames, isForHost } from '../../transport/certificate-hosts.js'

/** Returns the local address that routes to a contact. Connecting a UDP socket sends no packet. */
export async function hostTowards(contacts: readonly Address[]): Promise<string> {
  const { createSocket } = await import('node:dgram')
  const towards = async ({ host, port }: Address) => {
    const { address, family } = await lookup(host)
    const socket = createSocket(family === 6 ? 'udp6' : 'udp4')
    try {
      socket.connect(port, address)
      await once(socket, 'connect')
      return socket.address().address
    } finally {
      socket.close()
    }
  }
  return Promise.any(contacts.map(towards)).catch(({ errors }: AggregateError) => {
    const why = `there is no route to any contact (${errors.map(textOf).join('; ')}). Nothing was started`
    throw new SkeinError('ERR_SKEIN_UNREACHABLE', why, { retryable: true })
  })
}

/**
 * Members require the advertised host to match the certificate. Returns `host` if it matches, and otherwise
 * the certificate's first alternative name without a wildcard, if it has one.
 */
export function hostOfCertificate(pem: string, host: string): string {
  const certificate = new X509Certificate(pem)
  if (isForHost(certificate, host)) return host
  return alternativeNames(certificate).find((name) => !name.includes('*')) ?? host
}
