/**
 * Detects whether two processes share a host and network namespace, with no proxy between them. Only then may
 * a lane between them move from TCP to a Unix socket (`lane-move.ts`).
 */
import { createHash } from 'node:crypto'
import { readFileSync, readlinkSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import type { Address } from '../../base/address.js'
import { MOVE_PART_BYTES } from '../../wire/handshake/lane-move.js'
import type { TcpEnds } from '../lane-socket.js'

/** The cached host tag. Null if it is unavailable. */
let cachedTag: string | null | undefined

/** Returns 16 hex digits that identify this boot and network namespace. Requires Linux with `/proc`. */
export function hostTag(): string | undefined {
  if (cachedTag === undefined) cachedTag = process.platform === 'linux' ? readHostTag() : null
  return cachedTag ?? undefined
}

function readHostTag(): string | null {
  try {
    const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
    return digestOf(`${boot} ${readlinkSync('/proc/self/ns/net')}`).toString('hex', 0, 8)
  } catch {
    return null
  }
}

/** Hashes a connection's addresses. Both ends get the same digest unless a proxy or NAT is in between. */
export function endsDigest(dialler: Address, acceptor: Address): Uint8Array {
  const text = `${plainHost(dialler)} ${dialler.port} ${plainHost(acceptor)} ${acceptor.port}`
  return digestOf(text).subarray(0, MOVE_PART_BYTES)
}

/** Whether the remote address is local. Host tags are not enough, because cloned VMs share a boot id. */
export function isLocalConnection({ local, remote }: TcpEnds): boolean {
  const host = plainHost(remote)
  if (host === plainHost(local) || host.startsWith('127.') || host === '::1') return true
  try {
    return Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === host))
  } catch {
    // A sandbox may forbid listing the interfaces.
    return false
  }
}

/** Strips the IPv4-mapped prefix and the IPv6 zone, which the two ends may report differently. */
function plainHost({ host }: Address): string {
  return host.replace(/^::ffff:(?=\d+\.)|%.*$/g, '')
}

function digestOf(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
