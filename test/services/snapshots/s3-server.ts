/**
 * A fake S3 server and client. The server answers 412 for a failed condition, 404 for `If-Match` on a missing
 * object, 409 for a conflict, and 403 for a missing object without s3:ListBucket. Like the AWS SDK, the
 * client throws errors with a name and status, and makes up to three attempts.
 */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { onTestFinished } from 'vitest'
import type { ObjectStore } from '../../../src/services/snapshots/object/object-store.js'

export interface S3 {
  readonly objects: Map<string, { readonly bytes: Buffer; readonly etag: string }>
  /** s3:ListBucket. */
  mayList: boolean
  /** s3:GetObject. */
  mayGet: boolean
  /** Injects a fault into a request: an error response, or a lost reply. */
  fault(request: { readonly method: string; readonly key: string }): Refusal | 'noAnswer' | undefined
  readonly url: string
  readonly store: ObjectStore
}

type Refusal = readonly [status: number, code: string]

export async function startS3(): Promise<S3> {
  const server = createServer((request, response) => void answer(s3, request, response))
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => {
    server.close()
    server.closeAllConnections()
  })
  const { port } = server.address() as AddressInfo
  const url = `http://127.0.0.1:${port}/`
  const s3: S3 = {
    objects: new Map(),
    mayList: true,
    mayGet: true,
    fault: () => undefined,
    url,
    store: storeOver(url),
  }
  return s3
}

async function answer(s3: S3, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const chunks: Buffer[] = []
  for await (const chunk of request) chunks.push(chunk as Buffer)
  const key = decodeURIComponent((request.url as string).replace(/^\/|\?.*$/g, ''))
  const method = request.method as string
  const fault = s3.fault({ method, key })
  const refusal =
    typeof fault === 'object' ? fault : perform(s3, { method, key, request }, Buffer.concat(chunks))
  if (fault === 'noAnswer') return void request.socket.destroy()
  const object = s3.objects.get(key)
  if (refusal !== undefined) {
    const [status, code] = refusal
    response.writeHead(status, { 'content-type': 'application/xml' })
    return void response.end(`<Error><Code>${code}</Code></Error>`)
  }
  response.writeHead(method === 'DELETE' ? 204 : 200, { etag: object?.etag ?? '' })
  response.end(method === 'GET' ? object?.bytes : undefined)
}

/** Returns undefined on success. */
function perform(
  s3: S3,
  {
    method,
    key,
    request,
  }: { readonly method: string; readonly key: string; readonly request: IncomingMessage },
  bytes: Buffer,
): Refusal | undefined {
  const current = s3.objects.get(key)
  if (method === 'DELETE') return void s3.objects.delete(key)
  if (method === 'GET') {
    if (!s3.mayGet || (current === undefined && !s3.mayList)) return [403, 'AccessDenied']
    return current === undefined ? [404, 'NoSuchKey'] : undefined
  }
  const { 'if-match': ifMatch, 'if-none-match': ifNoneMatch } = request.headers
  if (ifMatch !== undefined && current === undefined) return [404, 'NoSuchKey']
  if (ifMatch !== undefined && current?.etag !== ifMatch) return [412, 'PreconditionFailed']
  if (ifNoneMatch === '*' && current !== undefined) return [412, 'PreconditionFailed']
  // As in S3, the etag is a hash of the content.
  s3.objects.set(key, { bytes, etag: `"${createHash('md5').update(bytes).digest('hex')}"` })
  return undefined
}

const ATTEMPTS = 3

async function send(url: string, init: RequestInit): Promise<Response> {
  for (let attempt = 1; ; attempt += 1) {
    const response = await fetch(url, init).catch((error: unknown) => {
      if (attempt === ATTEMPTS) throw error
    })
    if (response === undefined || (response.status >= 500 && attempt < ATTEMPTS)) continue
    if (response.ok) return response
    const [, name] = /<Code>(\w+)</.exec(await response.text()) ?? []
    throw Object.assign(new Error(name), { name, $metadata: { httpStatusCode: response.status } })
  }
}

interface SdkError {
  readonly name: string
  readonly $metadata?: { readonly httpStatusCode: number }
}

/** As docs/operating/data-on-disk.md shows it. */
export function storeOver(bucket: string): ObjectStore {
  const ifThere = (error: SdkError) => {
    if (error.name !== 'NoSuchKey') throw error
    return undefined
  }
  const ifItHolds = (error: SdkError) => {
    if (![404, 409, 412].includes(error.$metadata?.httpStatusCode ?? 0)) throw error
    return false
  }
  const urlOf = (key: string) => bucket + encodeURIComponent(key)
  return {
    get: async (key) => {
      const response = await send(urlOf(key), { method: 'GET' }).catch(ifThere)
      if (response === undefined) return undefined
      return {
        etag: response.headers.get('etag') as string,
        bytes: new Uint8Array(await response.arrayBuffer()),
      }
    },
    put: (key, bytes, { ifMatch, ifNoneMatch }) => {
      const conditions = {
        ...(ifMatch === undefined ? {} : { 'if-match': ifMatch }),
        ...(ifNoneMatch === undefined ? {} : { 'if-none-match': ifNoneMatch }),
      }
      const init = { method: 'PUT', headers: conditions, body: new Uint8Array(bytes) }
      return send(urlOf(key), init).then(() => true, ifItHolds)
    },
    delete: async (key) => {
      await send(urlOf(key), { method: 'DELETE' })
    },
  }
}
