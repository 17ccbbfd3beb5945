/**
 * Serves the dashboard and openapi.json. Files are read at startup, so requests never reach the file system.
 */
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { extname, join } from 'node:path'
import { NOT_FOUND, ownFolder } from '../../base/package-files.js'
import { type Reply, type Request, refusal, reply } from './exchange.js'

/** Does not exist if skein was bundled without its package directory. */
const FOLDER = join(ownFolder() ?? '', 'operate/management')
export const DASHBOARD_FOLDER = join(FOLDER, 'dashboard')
const OPENAPI_PATH = join(FOLDER, 'openapi.json')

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

/** Restrict the page to its own origin, and forbid framing. */
const PAGE_HEADERS = {
  'content-security-policy':
    "default-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'x-frame-options': 'DENY',
} as const

/** Browsers must revalidate, because the file names contain no hash. */
const CACHE_HEADERS = { 'cache-control': 'no-cache', vary: 'accept-encoding' } as const

/** `q=0` declines the encoding. */
const ACCEPTS_GZIP = /\bgzip\b(?! *; *q=0(?:\.0*)? *(?:,|$))/i

const NOT_BUILT = `The dashboard has not been built. Run "npm run build".
Its data is available at /cluster/members, /cluster/explain and /events; /openapi.json describes them all.
`

interface File {
  readonly type: string
  readonly tag: string
  readonly bytes: Buffer
  /** The gzip version, if the build produced one. */
  readonly gzipped: Buffer | undefined
}

export class Files {
  readonly #openApi = existsSync(OPENAPI_PATH)
    ? reply(200, TYPES['.json']!, readFileSync(OPENAPI_PATH))
    : refusal(501, 'notInstalled', ownFolder() === undefined ? NOT_FOUND : 'openapi.json has not been built')
  readonly #page: File | undefined
  readonly #assets: ReadonlyMap<string, File>
  readonly #isOn: boolean

  /** `folder` is the dashboard's directory. Undefined disables the dashboard. */
  constructor(folder: string | undefined, isOfTransport = false) {
    this.#isOn = folder !== undefined
    const page = fileAt(join(folder ?? '', 'index.html'), this.#isOn)
    this.#page = page && isOfTransport ? markedForTransport(page) : page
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
    return this.#openApi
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
  const gzipped = `${path}.gz`
  return {
    type: TYPES[extname(path)] ?? 'application/octet-stream',
    tag: `W/"${createHash('sha256').update(bytes).digest('base64url')}"`,
    bytes,
    gzipped: existsSync(gzipped) ? readFileSync(gzipped) : undefined,
  }
}

/** The page's script reads this class. */
function markedForTransport({ type, tag, bytes }: File): File {
  const marked = Buffer.from(bytes.toString().replace('<body>', '<body class="of-transport">'))
  return { type, tag: tag.replace(/"$/, '-transport"'), bytes: marked, gzipped: undefined }
}

function serve(file: File, { headers }: Request, more: Readonly<Record<string, string>> = {}): Reply {
  const common = { ...CACHE_HEADERS, ...more, etag: file.tag }
  if (headers['if-none-match']?.includes(file.tag) === true) return reply(304, file.type, '', common)
  if (file.gzipped === undefined || !ACCEPTS_GZIP.test(headers['accept-encoding'] ?? ''))
    return reply(200, file.type, file.bytes, common)
  return reply(200, file.type, file.gzipped, { ...common, 'content-encoding': 'gzip' })
}
