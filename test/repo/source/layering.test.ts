/** Which folder may import which, in TypeScript and in C++. Type imports count too. */
import { posix } from 'node:path'
import ts from 'typescript'
import { describe, expect, test } from 'vitest'
import { sourceFiles } from './tree.js'

const BASE = 'errors platform time options core/model'
const SERVICE = `${BASE} wire messaging cluster`
const PAGE = 'page lab/report npm:@observablehq/plot'

/**
 * Maps each folder of `src` to what it may import from outside itself: folders with their sub-folders, `node:`
 * for built-in modules, and `npm:` packages. A file follows the row of its innermost listed folder.
 */
const LAYERS: Readonly<Record<string, string>> = {
  errors: '',
  time: 'node:',
  core: '',
  detectors: '',
  page: '',
  platform: 'node:',
  wire: 'core npm:flatbuffers',
  transport: 'errors platform time core/model detectors wire node:',
  options: 'errors time core/model transport node:',
  messaging: `${BASE} wire transport discovery node: npm:flatbuffers`,
  cluster: `${BASE} core detectors wire transport messaging node:`,
  client: `${BASE} wire/data-frame wire/json transport messaging cluster services/directory services/units node/create-transport node:`,
  discovery: `${BASE} node:`,
  bootstrap: `${BASE} core/founding wire/json wire/previous-release transport discovery node:`,
  arbiters: `${BASE} wire/json discovery cluster/lease node:`,

  'services/storage': `${BASE} wire node: npm:classic-level`,
  'services/directory': `${SERVICE} services/storage node:`,
  'services/sessions': `${SERVICE} transport/limits services/storage`,
  'services/authority/protocol': 'core wire/previous-release',
  'services/authority': `${SERVICE} core services/storage services/directory node:`,
  'services/snapshots': `${SERVICE} core services/storage services/directory services/authority node:`,
  'services/access': `${SERVICE} services/storage services/directory services/authority services/snapshots`,
  'services/standby/protocol': 'core/model',
  'services/standby': `${SERVICE} services/authority`,
  'services/coordination': `${SERVICE} services/authority services/standby`,
  'services/units/allocation': 'core/model services/units/limits wire/previous-release',
  'services/units': `${SERVICE} core/downing services/directory services/authority services/standby services/coordination services/snapshots services/access node:`,
  'services/locks': `${SERVICE} services/directory services/authority services/standby services/coordination services/units`,
  'services/ownership': `${SERVICE} services/directory services/coordination services/units services/locks`,
  'services/assembly': `${SERVICE} core services`,
  'services/topics': `${SERVICE} services/directory`,

  'operate/control-socket': `${BASE} core transport cluster node:`,
  'operate/metrics': `${BASE} core transport messaging cluster client/client client/observed-client
    operate/control-socket/check-member npm:prom-client`,
  'operate/otel': `${BASE} messaging cluster client/client operate/metrics node: npm:@opentelemetry/api`,
  'operate/management': `${BASE} transport messaging/observed messaging/message-transport cluster operate/control-socket operate/metrics node: npm:ws`,
  'operate/management/api-types': 'core transport/transport cluster bootstrap operate',
  'operate/management/dashboard':
    'page core options transport/transport cluster operate/management/transport-status',

  node: `${BASE} transport messaging cluster bootstrap services operate node:`,
  'node/settings': `${BASE} core/downing transport cluster bootstrap discovery operate node node:`,
  frameworks: `${BASE} wire/previous-release messaging cluster services/topics node node: npm:@nestjs npm:moleculer npm:socket.io-adapter`,
  'test-cluster': `${BASE} core transport/memory cluster services node node:`,
  index: `${SERVICE} core detectors transport client bootstrap services operate node`,
  subpaths: `${BASE} core detectors transport messaging cluster node/create-transport test-cluster index`,

  'lab/live': 'node: errors time',
  'lab/report': 'core/work-counts node:',
  'lab/sim':
    'errors time options core detectors wire transport messaging cluster services lab/report/work-per-node node:',
  'lab/accuracy': `${BASE} core detectors wire transport cluster page lab/sim lab/live lab/report node:`,
  'lab/load': `${BASE} core wire transport/native transport/net transport/unix messaging cluster
    transport/own-certificate transport/tls-options transport/transport services/units
    services/authority/protocol/timing node index subpaths page lab/live lab/report node:`,
  'lab/report/page': PAGE,
  'lab/accuracy/report/page': `${PAGE} lab/accuracy`,
  'lab/load/report/page': `${PAGE} lab/load`,
  cli: `${SERVICE} core detectors transport discovery bootstrap arbiters services operate node page lab node:
    npm:commander npm:ws npm:@bomb.sh/tab`,
}

/**
 * The parts of a folder, lowest first. A part may import only those before it. The folder's other files are on
 * top. The first five parts of `cluster` only declare types. In `messaging`, `requests/parent` precedes its
 * folder, because streams have that option too.
 */
const INNER_LAYERS: Readonly<Record<string, string>> = {
  core: `model input-kinds work-counts collections state quorum overlay context convergence founding reachability
    data-centers downing gossip join merge leave fencing view`,
  cluster: `diagnostics/authority-facts diagnostics/ownership diagnostics/work-waits diagnostics/unit-faults
    events/events limits text events death-watches waits detection diagnostics lease founding options messaging
    entity-operator operator membership lifecycle`,
  messaging: `limits bytes headers types options check-options counters registration events memory values
    invalid-message caller-certificate message-context remote-error failures answered-failures exception-warnings
    call-options dispatch/topic-names metering flow dispatch requests/parent ports streams codecs messaging
    codec-messaging requests inbox peers turns messenger endpoint busy-poll live-endpoint dialing relay shutdown routing broadcast log instances warm-up`,
}

const moduleOf = (path: string) => path.replace(/^src\/|\.[jt]s$/g, '')
const isWithin = (module: string, folder: string) => `${module}/`.startsWith(`${folder}/`)

/** The innermost of `layers` that contains the module. */
function layerOf(module: string, layers: readonly string[]): string | undefined {
  return layers
    .filter((folder) => isWithin(module, folder))
    .sort()
    .at(-1)
}

/** Everything that a file imports, in the notation of `LAYERS`. */
function importsOf(path: string, text: string): string[] {
  return ts.preProcessFile(text).importedFiles.map(({ fileName }) => {
    if (fileName.startsWith('.')) return moduleOf(posix.join(posix.dirname(path), fileName))
    return fileName.startsWith('node:') ? 'node:' : `npm:${fileName}`
  })
}

const typescript = sourceFiles('src')
  .filter(({ path }) => path.endsWith('.ts'))
  .map(({ path, text }) => ({
    path,
    layer: layerOf(moduleOf(path), Object.keys(LAYERS)),
    imports: importsOf(path, text),
  }))

function violations(layer: string, isAllowed: (module: string, importer: string) => boolean): string[] {
  return typescript
    .filter((file) => file.layer === layer)
    .flatMap(({ path, imports }) =>
      imports
        .filter((module) => !isAllowed(module, moduleOf(path)))
        .map((module) => `${path} imports ${module}`),
    )
}

describe('TypeScript', () => {
  test('every file belongs to a layer', () => {
    expect(typescript.length).toBeGreaterThan(0)
    expect(typescript.filter(({ layer }) => layer === undefined).map(({ path }) => path)).toEqual([])
  })

  test.each(Object.entries(LAYERS))('%s imports only what its row allows', (layer, row) => {
    const allowed = [layer, ...row.split(/\s+/)]
    expect(violations(layer, (module) => allowed.some((folder) => isWithin(module, folder)))).toEqual([])
  })

  test.each(Object.entries(INNER_LAYERS))('no part of %s imports a higher one', (layer, row) => {
    const parts = [...row.split(/\s+/).map((part) => `${layer}/${part}`), layer]
    const rankOf = (module: string) => parts.indexOf(layerOf(module, parts) ?? '')
    expect(violations(layer, (module, importer) => rankOf(module) <= rankOf(importer))).toEqual([])
  })

  test('the rule sees type imports, re-exports and dynamic imports', () => {
    const text = `import type { A } from '../cluster/a.js'\nexport { b } from './b.js'\nconst c = import('node:fs')\n`
    expect(importsOf('src/membership/x.ts', text)).toEqual(['cluster/a', 'core/b', 'node:'])
  })
})

describe('C++', () => {
  const included = (folder: string): string[] =>
    sourceFiles(folder).flatMap(({ path, text }) =>
      [...text.matchAll(/^\s*#\s*include\s+[<"]([^>"]+)[>"]/gm)].map(([, name]) => `${path}: ${name}`),
    )
  /** Everything that touches the system: libuv, N-API, POSIX, threads, clocks, streams. */
  const SYSTEM =
    /: (uv|napi|node|node_api|node_buffer|js_native_api|v8|unistd|fcntl|poll|signal|pthread|netdb|errno|time|stdio)\.h$|: (sys|net|netinet|arpa|linux)\/|: (cerrno|csignal|cstdio|ctime|chrono|condition_variable|fstream|future|iostream|mutex|random|shared_mutex|thread)$/
  const NODE_API = /: (napi\w*|node|node_api|node_buffer|js_native_api|v8)\.h$/
  const UPPER = /: (\.\.\/)?(io|binding)\//

  test('native/core includes no system API and no higher layer', () => {
    const all = included('native/core')
    expect(all.length).toBeGreaterThan(0)
    expect(all.filter((line) => SYSTEM.test(line) || UPPER.test(line))).toEqual([])
  })

  test('native/io includes neither Node-API nor the binding', () => {
    const all = included('native/io')
    expect(all.length).toBeGreaterThan(0)
    expect(all.filter((line) => NODE_API.test(line) || /: (\.\.\/)?binding\//.test(line))).toEqual([])
  })
})
