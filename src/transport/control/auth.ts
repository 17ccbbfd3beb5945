/**
 * Mutual challenge-response authentication with shared secrets. Each proof is an HMAC over both hellos and
 * their nonces, or over a hello and its refusal. It is therefore bound to these incarnations, this dial and
 * this lane, and cannot be replayed.
 */
import { TRANSPORT_LIMITS } from '../limits.js'

/** The cryptographic functions that the adapter supplies to the engine. */
export interface EngineAuth {
  /** Returns cryptographically secure random bytes. */
  randomBytes(count: number): Uint8Array
  /** Returns the HMAC-SHA-256 (32 bytes) of the concatenated parts. */
  hmac(secret: Uint8Array, ...parts: readonly Uint8Array[]): Uint8Array
  /** Compares in constant time. Returns false if the lengths differ. */
  equal(a: Uint8Array, b: Uint8Array): boolean
}

/** The handshake bytes that a proof covers, exactly as they were sent. */
export interface Transcript {
  /** The whole body of the hello. */
  readonly hello: Uint8Array
  /** The body of the ack, up to and including its nonce; or the struct of a refusal. */
  readonly ack: Uint8Array
}

const textEncoder = new TextEncoder()
/** Each role has its own label, which prevents reflection attacks. */
const ACCEPTOR = textEncoder.encode('skein acceptor\0')
const DIALLER = textEncoder.encode('skein dialler\0')
const REFUSAL = textEncoder.encode('skein refusal\0')

export class Authenticator {
  private readonly secrets: readonly Uint8Array[]

  constructor(
    private readonly auth: EngineAuth,
    secrets: readonly Uint8Array[],
  ) {
    // Copy the secrets, because the caller may wipe them. `Buffer.slice` would not copy.
    this.secrets = secrets.map((secret) => new Uint8Array(secret))
  }

  newNonce(): Uint8Array {
    return this.auth.randomBytes(TRANSPORT_LIMITS.nonceBytes)
  }

  /** Returns one proof per local secret, because the dialler may know any one of them. */
  acceptorProofs(transcript: Transcript): readonly Uint8Array[] {
    return this.secrets.map((secret) => this.prove(secret, ACCEPTOR, transcript))
  }

  /** Returns one proof per local secret, covering a refusal and the hello that it answers. */
  refusalProofs(hello: Uint8Array, refusal: Uint8Array): readonly Uint8Array[] {
    return this.secrets.map((secret) => this.prove(secret, REFUSAL, { hello, ack: refusal }))
  }

  /** Whether any of `proofs` authenticates this refusal of our hello. */
  provesRefusal(hello: Uint8Array, refusal: Uint8Array, proofs: readonly Uint8Array[]): boolean {
    return this.refusalProofs(hello, refusal).some((expected) =>
      proofs.some((proof) => this.auth.equal(proof, expected)),
    )
  }

  /** Verifies the acceptor's proofs and answers with the first shared secret. Undefined if none is shared. */
  diallerProof(transcript: Transcript, proofs: readonly Uint8Array[]): Uint8Array | undefined {
    const common = this.secrets.find((secret) => {
      const expected = this.prove(secret, ACCEPTOR, transcript)
      return proofs.some((proof) => this.auth.equal(proof, expected))
    })
    return common === undefined ? undefined : this.prove(common, DIALLER, transcript)
  }

  /** Verifies the dialler's proof in the body of a `ready` frame. */
  admits(transcript: Transcript, readyBody: Uint8Array): boolean {
    const proof = readyBody.subarray(0, TRANSPORT_LIMITS.proofBytes)
    return this.secrets.some((secret) => this.auth.equal(proof, this.prove(secret, DIALLER, transcript)))
  }

  private prove(secret: Uint8Array, label: Uint8Array, transcript: Transcript): Uint8Array {
    // The length prefix stops an attacker from shifting the boundary between hello and ack.
    const helloBytes = new Uint8Array(4)
    new DataView(helloBytes.buffer).setUint32(0, transcript.hello.length, true)
    return this.auth.hmac(secret, label, helloBytes, transcript.hello, transcript.ack)
  }
}
