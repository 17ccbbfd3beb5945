/**
 * Encodes and decodes the hello and hello ack: a fixed struct, five strings, and an optional nonce and
 * proofs. The layout is frozen. Later versions may only append data, which this version ignores.
 */
import { ByteBuffer } from 'flatbuffers'
import { type Address, isUid, type Uid } from '../base/address.js'
import { bitsToUid, encodeFrame, type FrameKind, Lane, uidToBits } from './frame.js'
import { viewOf } from './frame-layout.js'
import { Hello as HelloStruct } from './generated/hello.js'
import { HelloFeature } from './generated/hello-feature.js'
import { HelloFlag } from './generated/hello-flag.js'
import type { LaneName } from './handshake/lanes.js'
import { HELLO_LIMITS } from './handshake/limits.js'

/** "SKN1" read as bytes. */
export const HELLO_MAGIC = 0x314e_4b53
export const HELLO_STRUCT_BYTES = HelloStruct.sizeOf()

export interface Hello {
  readonly versionMin: number
  readonly versionMax: number
  readonly uid: Uid
  /** Number of this dial: 1 + the highest that either side has used for the pair, as far as known. */
  readonly dial: number
  readonly cluster: string
  readonly nodeId: string
  readonly bind: Address
  readonly advertised: Address
  /** The address that the dialler dialled; echoed by the ack. */
  readonly dialed: Address
  /** The data lane to open. Absent for a control link. */
  readonly lane?: LaneName
  /** The random challenge that the peer's proof must cover. Present only if the sender has secrets. */
  readonly nonce?: Uint8Array
  /** 16 hex digits for the sender's host and network namespace, if the lane may move to a Unix socket. */
  readonly hostTag?: string
  /** The sender accepts the system lanes. */
  readonly hasSystemLanes?: true
}

/** What follows the nonce of an ack. */
export interface AckProofs {
  /** Length of the part of the ack's body that the proofs cover: up to and including the nonce. */
  readonly coveredBytes: number
  /** One for each secret of the acceptor. */
  readonly proofs: readonly Uint8Array[]
}

const textEncoder = new TextEncoder()
const textDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Encodes the body. Throws `RangeError` if a name is too long, which option validation should prevent. */
export function encodeHelloBody(hello: Hello): Uint8Array {
  const limits = HELLO_LIMITS
  const strings = [
    encodeName('cluster', hello.cluster, limits.clusterNameBytesMax),
    encodeName('nodeId', hello.nodeId, limits.nodeIdBytesMax),
    encodeName('bind host', hello.bind.host, limits.hostBytesMax),
    encodeName('advertised host', hello.advertised.host, limits.hostBytesMax),
    encodeName('dialed host', hello.dialed.host, limits.hostBytesMax),
  ] as const
  const { nonce } = hello
  const parts: readonly Uint8Array[] = nonce === undefined ? strings : [...strings, nonce]
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, HELLO_STRUCT_BYTES))
  const view = viewOf(bytes)
  view.setUint32(0, HELLO_MAGIC, true)
  view.setUint16(4, hello.versionMin, true)
  view.setUint16(6, hello.versionMax, true)
  view.setBigUint64(8, uidToBits(hello.uid), true)
  if (hello.hasSystemLanes === true) view.setUint8(16, HelloFeature.systemLanes)
  if (hello.hostTag !== undefined) view.setBigUint64(24, uidToBits(hello.hostTag), true)
  view.setUint32(32, hello.dial, true)
  view.setUint8(36, hello.lane === undefined ? Lane.control : Lane[hello.lane])
  view.setUint8(37, nonce === undefined ? HelloFlag.none : HelloFlag.proof)
  view.setUint16(38, strings[0].length, true)
  view.setUint16(40, strings[1].length, true)
  view.setUint16(42, strings[2].length, true)
  view.setUint16(44, hello.bind.port, true)
  view.setUint16(46, strings[3].length, true)
  view.setUint16(48, hello.advertised.port, true)
  view.setUint16(50, strings[4].length, true)
  view.setUint16(52, hello.dialed.port, true)
  let at = HELLO_STRUCT_BYTES
  for (const part of parts) {
    bytes.set(part, at)
    at += part.length
  }
  return bytes
}

/** Appends a count byte and the proofs to the body of an ack or refusal. */
export function appendProofs(body: Uint8Array, proofs: readonly Uint8Array[]): Uint8Array {
  const { proofBytes } = HELLO_LIMITS
  const whole = new Uint8Array(body.length + 1 + proofs.length * proofBytes)
  whole.set(body)
  whole[body.length] = proofs.length
  for (const [index, proof] of proofs.entries()) whole.set(proof, body.length + 1 + index * proofBytes)
  return whole
}

/** A whole hello or hello ack frame. */
export function encodeHello(kind: FrameKind.hello | FrameKind.helloAck, hello: Hello): Uint8Array {
  return encodeFrame(kind, encodeHelloBody(hello))
}

/** Whether a body starts with the magic number. */
export function hasHelloMagic(body: Uint8Array): boolean {
  return body.length >= 4 && viewOf(body).getUint32(0, true) === HELLO_MAGIC
}

/**
 * Decodes a body whose magic and CRC are verified. Returns undefined if it is truncated, exceeds a limit, has
 * invalid UTF-8 or an unknown lane, or lacks a uid, dial number or advertised address.
 */
export function decodeHello(body: Uint8Array): Hello | undefined {
  if (body.length < HELLO_STRUCT_BYTES) return undefined
  const struct = new HelloStruct().__init(0, new ByteBuffer(body))
  const uid = bitsToUid(struct.uid())
  const lane = struct.lane()
  if (!isUid(uid) || lane > Lane.systemLarge || struct.dial() === 0) return undefined
  const texts = readStrings(body, [
    [struct.clusterLength(), HELLO_LIMITS.clusterNameBytesMax],
    [struct.nodeIdLength(), HELLO_LIMITS.nodeIdBytesMax],
    [struct.bindHostLength(), HELLO_LIMITS.hostBytesMax],
    [struct.advertisedHostLength(), HELLO_LIMITS.hostBytesMax],
    [struct.dialedHostLength(), HELLO_LIMITS.hostBytesMax],
  ])
  if (texts === undefined) return undefined
  const [cluster, nodeId, bindHost, advertisedHost, dialedHost] = texts as [
    string,
    string,
    string,
    string,
    string,
  ]
  if (advertisedHost === '' || struct.advertisedPort() === 0) return undefined
  const nonce = (struct.flags() & HelloFlag.proof) === 0 ? undefined : readNonce(body, stringsEnd(struct))
  if (nonce === null) return undefined
  const hostTag = struct.hostTag()
  return {
    versionMin: struct.versionMin(),
    versionMax: struct.versionMax(),
    uid,
    dial: struct.dial(),
    cluster,
    nodeId,
    bind: { host: bindHost, port: struct.bindPort() },
    advertised: { host: advertisedHost, port: struct.advertisedPort() },
    dialed: { host: dialedHost, port: struct.dialedPort() },
    ...(lane === Lane.control ? {} : { lane: Lane[lane] as LaneName }),
    ...(nonce === undefined ? {} : { nonce }),
    ...(hostTag === 0n ? {} : { hostTag: bitsToUid(hostTag) }),
    ...((struct.features() & BigInt(HelloFeature.systemLanes)) === 0n ? {} : { hasSystemLanes: true }),
  }
}

/** Reads the proofs of a valid ack with a nonce. Undefined if they are missing, too many or truncated. */
export function decodeAckProofs(body: Uint8Array): AckProofs | undefined {
  const nameBytes = stringsEnd(new HelloStruct().__init(0, new ByteBuffer(body)))
  const coveredBytes = nameBytes + HELLO_LIMITS.nonceBytes
  const proofs = decodeProofs(body, coveredBytes)
  return proofs === undefined ? undefined : { coveredBytes, proofs }
}

/** Reads the output of `appendProofs` at `at`. Undefined if proofs are missing, too many or truncated. */
export function decodeProofs(body: Uint8Array, at: number): readonly Uint8Array[] | undefined {
  const { proofBytes, secretsMax } = HELLO_LIMITS
  const count = body[at] ?? 0
  const start = at + 1
  if (count === 0 || count > secretsMax || start + count * proofBytes > body.length) return undefined
  const proofAt = (index: number) =>
    body.subarray(start + index * proofBytes, start + (index + 1) * proofBytes)
  return Array.from({ length: count }, (_, index) => proofAt(index))
}

function stringsEnd(struct: HelloStruct): number {
  const names = struct.clusterLength() + struct.nodeIdLength()
  const hosts = struct.bindHostLength() + struct.advertisedHostLength() + struct.dialedHostLength()
  return HELLO_STRUCT_BYTES + names + hosts
}

/** Copies the nonce out of the receive buffer. Returns null if it is truncated. */
function readNonce(body: Uint8Array, at: number): Uint8Array | null {
  const end = at + HELLO_LIMITS.nonceBytes
  return end > body.length ? null : body.slice(at, end)
}

/** Reads strings by `[length, limit]`. Returns undefined if one is too long, truncated or not UTF-8. */
function readStrings(
  body: Uint8Array,
  lengths: readonly (readonly [number, number])[],
): string[] | undefined {
  const texts: string[] = []
  let at = HELLO_STRUCT_BYTES
  for (const [length, limit] of lengths) {
    if (length > limit || at + length > body.length) return undefined
    try {
      texts.push(textDecoder.decode(body.subarray(at, at + length)))
    } catch {
      return undefined
    }
    at += length
  }
  return texts
}

function encodeName(what: string, text: string, bytesMax: number): Uint8Array {
  const bytes = textEncoder.encode(text)
  if (bytes.length > bytesMax)
    throw new RangeError(`${what} is ${bytes.length} bytes long, at most ${bytesMax} are allowed`)
  return bytes
}
