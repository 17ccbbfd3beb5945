/** One HTTP request with a size-limited response. Used for the Kubernetes API and for etcd. */
import { request as httpRequest, type IncomingHttpHeaders, type IncomingMessage } from 'node:http'
import { request as httpsRequest, type RequestOptions } from 'node:https'
import { DISCOVERY_LIMITS } from './limits.js'

export interface HttpResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: string
}

/** Sends `json`, if given. Resolves with undefined as soon as the response exceeds `bytesMax`. */
export async function exchange(
  options: RequestOptions,
  json: object | undefined,
  bytesMax: number,
): Promise<HttpResponse | undefined> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = (options.protocol === 'http:' ? httpRequest : httpsRequest)(options, resolve)
    request.on('error', reject)
    if (options.timeout !== undefined)
      request.on('timeout', () => request.destroy(new Error(`silent for ${options.timeout} ms`)))
    request.setHeader('accept', 'application/json')
    if (json !== undefined) request.setHeader('content-type', 'application/json')
    request.end(JSON.stringify(json))
  })
  const chunks: Buffer[] = []
  let length = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    length += chunk.length
    if (length > bytesMax) return undefined
    chunks.push(chunk)
  }
  return {
    status: response.statusCode ?? 0,
    headers: response.headers,
    body: Buffer.concat(chunks).toString(),
  }
}

/** Parses the body without validating it. Returns undefined if it is not JSON, or is null. */
export function jsonIn<T>({ body }: HttpResponse): Partial<T> | undefined {
  try {
    return JSON.parse(body) ?? undefined
  } catch {
    return undefined
  }
}

/** The status code, followed by the server's error message if the body has one. */
export function statusText(response: HttpResponse): string {
  const message = jsonIn<{ message: unknown }>(response)?.message
  if (typeof message !== 'string') return String(response.status)
  return `${response.status} (${message.slice(0, DISCOVERY_LIMITS.apiMessageMax)})`
}
