/** What is served from files: the dashboard and the description of this server. Read once, so that no request can name a path. */
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { extname, join } from 'node:path'
import { NOT_FOUND, ownFolder } from '../../platform/package-files.js'
import { type Reply, type Request, refusal, reply } from './exchange.js'

/** Not there in a bundle without its package: then nothing is served from files. */
const FOLDER = join(ownFolder() ?? '', 'operate/management')
export const DASHBOARD_FOLDER = join(FOLDER, 'dashboard')
const DESCRIPTION = join(FOLDER, 'openapi.json')

const TYPES: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.ico': 'image/x-icon',
  '.js': 'text/javascript; charset=utf-8',
  '.json': 'application/json; charset=utf-8',
  '.png': 'image/png',
  '.svg': 'image/svg+xml',
  '.txt': 'text/plain; charset=utf-8',
  '.woff2': 'font/woff2',
}

/** The page runs what this server gives it, speaks with nobody else, and stands in no other page. */
const PAGE_HEADERS = {
  'content-security-policy':
    "default-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'x-frame-options': 'DENY',
} as const

/** Kept by browsers, and asked for each time whether it still is the same: names do not change with what is in them. */
const KEPT_HEADERS = { 'cache-control': 'no-cache', vary: 'accept-encoding' } as const

/** A weight of 0 says no. */
const TAKES_GZIP = /\bgzip\b(?! *; *q=0(?:\.0*)? *(?:,|$))/i

const NOT_BUILT = `The dashboard is not here: this is a checkout in which it was not built. Run "npm run build".
What it shows can be read at /cluster/members, /cluster/explain and /events; /openapi.json describes them all.
`

interface File {
  readonly type: string
  readonly tag: string
  readonly bytes: Buffer
  /** The same compressed, where the build made that. */
  readonly packed: Buffer | undefined
}

export class Files {
  readonly #description = existsSync(DESCRIPTION)
    ? reply(200, TYPES['.json']!, readFileSync(DESCRIPTION))
    : refusal(501, 'notInstalled', NOT_FOUND)
  readonly #page: File | undefined
  readonly #assets: ReadonlyMap<string, File>
  readonly #isOn: boolean

  /** `folder` is that of the dashboard; undefined turns it off. */
  constructor(folder: string | undefined) {
    this.#isOn = folder !== undefined
    this.#page = fileAt(join(folder ?? '', 'index.html'), this.#isOn)
    const assets = join(folder ?? '', 'assets')
    const names = this.#isOn && existsSync(assets) ? readdirSync(assets) : []
    this.#assets = new Map(
      names.flatMap((name) => {
        const file = fileAt(join(assets, name), true)
        return file === undefined ? [] : [[name, file]]
      }),
    )
  }

  description(): Reply {
    return this.#description
  }

  page(request: Request): Reply {
    if (!this.#isOn) return refusal(404, 'notFound', 'the dashboard is turned off')
    if (this.#page === undefined)
      return reply(501, TYPES['.txt']!, ownFolder() === undefined ? NOT_FOUND : NOT_BUILT)
    return serve(this.#page, request, PAGE_HEADERS)
  }

  asset(name: string, request: Request): Reply {
    const file = this.#assets.get(name)
    if (file === undefined) return refusal(404, 'notFound', 'the dashboard has no such file')
    return serve(file, request)
  }
}

function fileAt(path: string, wanted: boolean): File | undefined {
  if (!wanted || !existsSync(path)) return undefined
  const bytes = readFileSync(path)
  const packed = `${path}.gz`
  return {
    type: TYPES[extname(path)] ?? 'application/octet-stream',
    tag: `W/"${createHash('sha256').update(bytes).digest('base64url')}"`,
    bytes,
    packed: existsSync(packed) ? readFileSync(packed) : undefined,
  }
}

function serve(file: File, { headers }: Request, more: Readonly<Record<string, string>> = {}): Reply {
  const common = { ...KEPT_HEADERS, ...more, etag: file.tag }
  if (headers['if-none-match']?.includes(file.tag) === true) return reply(304, file.type, '', common)
  if (file.packed === undefined || !TAKES_GZIP.test(headers['accept-encoding'] ?? ''))
    return reply(200, file.type, file.bytes, common)
  return reply(200, file.type, file.packed, { ...common, 'content-encoding': 'gzip' })
}
