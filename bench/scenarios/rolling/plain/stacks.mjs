// The instance and the caller of each stack. `serve` returns a function that stops gracefully, and `connect` one
// that makes a call.
import { createTransport } from '../../../../dist/entries/transport.js'

export const PORT = 7355
const TIMEOUT_MS = 5000
const ATTEMPT_TIMEOUT_MS = 1000
const ATTEMPTS = 3

const skein = (transport) => ({
  async serve({ host, tls }, work) {
    const options = {
      listen: `${host}:${PORT}`,
      transport,
      tls,
      secret: false,
      messaging: { handlers: { work } },
    }
    return (await createTransport(options)).shutdown
  },
  async connect({ name, tls }, onAttempt) {
    const caller = await createTransport({ transport, tls })
    const router = caller.router(`${name}:${PORT}`, { strategy: 'roundRobin' })
    caller.use((call, next) => {
      onAttempt(call.peer.address.host)
      return next()
    })
    const retried = { timeoutMs: TIMEOUT_MS, idempotent: true, attemptTimeoutMs: ATTEMPT_TIMEOUT_MS }
    return (bytes, isIdempotent) =>
      router.request('work', bytes, isIdempotent ? retried : { timeoutMs: TIMEOUT_MS })
  },
})

const same = (bytes) => bytes
const SERVICE = {
  work: {
    path: '/bench/work',
    requestStream: false,
    responseStream: false,
    requestSerialize: same,
    requestDeserialize: same,
    responseSerialize: same,
    responseDeserialize: same,
  },
}
const loadGrpc = async () => (await import('@grpc/grpc-js')).default

const grpcWith = (clientOptions) => ({
  async serve({ host, tls }, work) {
    const grpc = await loadGrpc()
    const server = new grpc.Server()
    server.addService(SERVICE, { work: async ({ request }, respond) => respond(null, await work(request)) })
    const pairs = tls && [{ cert_chain: Buffer.from(tls.cert), private_key: Buffer.from(tls.key) }]
    const credentials = tls
      ? grpc.ServerCredentials.createSsl(Buffer.from(tls.ca), pairs, true)
      : grpc.ServerCredentials.createInsecure()
    await new Promise((resolve, reject) =>
      server.bindAsync(`${host}:${PORT}`, credentials, (error) => (error ? reject(error) : resolve())),
    )
    return () => new Promise((resolve) => server.tryShutdown(resolve))
  },
  async connect({ name, tls }, onAttempt) {
    const grpc = await loadGrpc()
    const credentials = tls
      ? grpc.credentials.createSsl(...[tls.ca, tls.key, tls.cert].map((pem) => Buffer.from(pem)))
      : grpc.credentials.createInsecure()
    const client = new (grpc.makeGenericClientConstructor(SERVICE, 'bench'))(
      `dns:${name}:${PORT}`,
      credentials,
      {
        'grpc.service_config': JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }),
        ...clientOptions,
      },
    )
    const attempt = (bytes, timeoutMs) =>
      new Promise((resolve, reject) => {
        const startedMs = performance.now()
        const call = client.work(bytes, { deadline: Date.now() + timeoutMs }, (error) => {
          // gRPC names the peer only once it has chosen one.
          onAttempt(call.getPeer().split(':')[0], startedMs)
          error ? reject(error) : resolve()
        })
      })
    // gRPC's retry policy has no timeout per attempt, so the application retries.
    return async (bytes, isIdempotent) => {
      for (let left = ATTEMPTS - 1; isIdempotent && left > 0; left--) {
        try {
          return await attempt(bytes, ATTEMPT_TIMEOUT_MS)
        } catch {}
      }
      return attempt(bytes, isIdempotent ? ATTEMPT_TIMEOUT_MS : TIMEOUT_MS)
    }
  },
})

export const STACKS = {
  native: skein('native'),
  net: skein('net'),
  grpc: grpcWith({}),
  'grpc-tuned': grpcWith({
    'grpc.dns_min_time_between_resolutions_ms': 250,
    'grpc.keepalive_time_ms': 1000,
    'grpc.keepalive_timeout_ms': 1500,
    'grpc.max_reconnect_backoff_ms': 1000,
  }),
}
