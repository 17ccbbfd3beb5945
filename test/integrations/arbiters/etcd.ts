/** Starts a real etcd cluster on loopback. Guard tests with `describe.skipIf(!HAS_ETCD)`. */
import type { ChildProcess } from 'node:child_process'
import { etcdLease } from '../../../src/integrations/arbiters/index.js'
import type { TlsOptions } from '../../../src/transport/transport.js'
import { areInstalled, Programs } from '../../e2e/kubernetes/programs.js'
import { reservePorts } from '../../support/ports.js'

export const HAS_ETCD = areInstalled('etcd')

export interface Etcd {
  readonly endpoints: readonly string[]
  /** In the order of `endpoints`. SIGSTOP makes a member silent; SIGKILL takes it down. */
  readonly processes: readonly ChildProcess[]
  end(): Promise<void>
}

/** Resolves when every member serves reads. With `tls`, etcd requires a client certificate. */
export async function startEtcd({
  members = 1,
  tls,
  flags: extraFlags = [],
  hasGateway = true,
}: {
  members?: number
  tls?: TlsOptions
  flags?: readonly string[]
  hasGateway?: boolean
} = {}): Promise<Etcd> {
  const programs = new Programs()
  const ports = await reservePorts(2 * members)
  const endpoints = ports.slice(members).map((port) => `${tls ? 'https' : 'http'}://127.0.0.1:${port}`)
  const peers = ports.slice(0, members).map((port) => `http://127.0.0.1:${port}`)
  const flags = [
    ...extraFlags,
    `--enable-grpc-gateway=${hasGateway}`,
    '--unsafe-no-fsync',
    '--bcrypt-cost=4',
    '--log-level=error',
    `--initial-cluster=${peers.map((peer, i) => `m${i}=${peer}`)}`,
  ]
  if (tls !== undefined)
    flags.push(
      '--client-cert-auth',
      `--cert-file=${programs.write('cert.pem', tls.cert)}`,
      `--key-file=${programs.write('key.pem', tls.key)}`,
      `--trusted-ca-file=${programs.write('ca.pem', tls.ca)}`,
    )
  const processes = endpoints.map((url, i) =>
    programs.start('etcd', [
      ...flags,
      `--name=m${i}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=${peers[i]}`,
      `--initial-advertise-peer-urls=${peers[i]}`,
    ]),
  )
  try {
    for (const url of endpoints)
      await programs.until(
        (): Promise<unknown> =>
          hasGateway ? etcdLease({ endpoints: [url], key: 'ready', tls }).read() : fetch(`${url}/health`),
      )
  } catch (error) {
    await programs.end()
    throw error
  }
  return { endpoints, processes, end: () => programs.end() }
}
