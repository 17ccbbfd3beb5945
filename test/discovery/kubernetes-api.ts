/** A fake Kubernetes API that serves EndpointSlices over TLS, with token authentication. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer, type Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { formatAddress } from '../../src/base/address.js'
import type { TlsOptions } from '../../src/transport/transport.js'
import { folderForFile } from '../support/folders.js'

export const NAMESPACE = 'shop'

/** Containers often lack IPv6. */
export const HAS_IPV6 = Object.values(networkInterfaces()).some((all) =>
  all?.some(({ address }) => address === '::1'),
)

export class KubernetesApi {
  /** The folder that a pod would have mounted. */
  readonly account = folderForFile()
  /** EndpointSlices by service name. */
  readonly slices = new Map<string, readonly object[]>()
  /** The service account's permissions, as `verb resource`. */
  readonly rights = new Set(['list endpointslices'])
  /** Overrides the request handler. */
  instead: ((request: IncomingMessage, response: ServerResponse) => void) | undefined
  requests = 0
  connections = 0
  #token = ''
  readonly #server: Server

  private constructor(tls: TlsOptions) {
    this.#server = createServer(tls, (request, response) => {
      this.requests += 1
      if (this.instead !== undefined) this.instead(request, response)
      else this.#answer(request, response)
    })
    this.#server.on('secureConnection', () => {
      this.connections += 1
    })
    writeFileSync(join(this.account, 'ca.crt'), tls.ca)
    writeFileSync(join(this.account, 'namespace'), NAMESPACE)
    this.rotate('first')
  }

  /** `tls` must be valid for `host`. */
  static async start(tls: TlsOptions, host = '127.0.0.1'): Promise<KubernetesApi> {
    const api = new KubernetesApi(tls)
    api.#server.listen(0, host)
    await once(api.#server, 'listening')
    return api
  }

  get address(): string {
    const { address: host, port } = this.#server.address() as AddressInfo
    return formatAddress({ host, port })
  }

  /** Replaces the token, and invalidates the old one. */
  rotate(token: string): void {
    this.#token = token
    writeFileSync(join(this.account, 'token'), `${token}\n`)
  }

  close(): void {
    this.#server.close()
    this.#server.closeAllConnections()
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    const refuse = (code: number, message: string): void => {
      response.writeHead(code, { 'content-type': 'application/json' })
      response.end(JSON.stringify({ kind: 'Status', apiVersion: 'v1', status: 'Failure', message, code }))
    }
    if (request.headers.authorization !== `Bearer ${this.#token}`) return refuse(401, 'Unauthorized')
    const url = new URL(request.url ?? '', 'https://kubernetes')
    if (url.pathname !== `/apis/discovery.k8s.io/v1/namespaces/${NAMESPACE}/endpointslices`)
      return refuse(404, 'the server could not find the requested resource')
    if (request.method !== 'GET' || !this.rights.has('list endpointslices'))
      return refuse(403, 'endpointslices.discovery.k8s.io is forbidden')

    const [, service] =
      /^kubernetes\.io\/service-name=(.+)$/.exec(url.searchParams.get('labelSelector') ?? '') ?? []
    const all = this.slices.get(service ?? '') ?? []
    const from = Number(url.searchParams.get('continue') ?? 0)
    const limit = Number(url.searchParams.get('limit') ?? all.length)
    const rest = from + limit < all.length ? { continue: String(from + limit) } : {}
    response.setHeader('content-type', 'application/json')
    response.end(
      JSON.stringify({
        kind: 'EndpointSliceList',
        apiVersion: 'discovery.k8s.io/v1',
        metadata: { resourceVersion: '1', ...rest },
        items: all.slice(from, from + limit),
      }),
    )
  }
}
