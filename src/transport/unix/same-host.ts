/** Whether two processes share a host and a network namespace: by what they say, and by what the kernel says of their connection. */
import { createHash } from 'node:crypto'
import { readFileSync, readlinkSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import type { Address } from '../../core/model/address.js'
import { MOVE_PART_BYTES } from '../../wire/lane-move.js'
import type { TcpEnds } from '../lane-socket.js'

/** Null: this system does not tell. */
let place: string | null | undefined

/** 16 hex digits, the same for all processes of this boot and network namespace; undefined but on Linux, and without `/proc`. */
export function hostTag(): string | undefined {
  if (place === undefined) place = process.platform === 'linux' ? readPlace() : null
  return place ?? undefined
}

function readPlace(): string | null {
  try {
    const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
    return digestOf(`${boot} ${readlinkSync('/proc/self/ns/net')}`).toString('hex', 0, 8)
  } catch {
    return null
  }
}

/** Both ends of a connection come to the same, unless a proxy or a translation of addresses stands between them. */
export function endsDigest(dialler: Address, acceptor: Address): Uint8Array {
  const text = `${plainHost(dialler)} ${dialler.port} ${plainHost(acceptor)} ${acceptor.port}`
  return digestOf(text).subarray(0, MOVE_PART_BYTES)
}

/** Machines that were cloned while they ran have one boot id: only an address of its own shows that a connection has not left this one. */
export function comesFromHere({ local, remote }: TcpEnds): boolean {
  const host = plainHost(remote)
  if (host === plainHost(local) || host.startsWith('127.') || host === '::1') return true
  try {
    return Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === host))
  } catch {
    // Sandboxes forbid the question.
    return false
  }
}

/** A listener on `::` sees IPv4 peers as IPv6 ones, and only Node tells zones. */
function plainHost({ host }: Address): string {
  return host.replace(/^::ffff:(?=\d+\.)|%.*$/g, '')
}

function digestOf(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
