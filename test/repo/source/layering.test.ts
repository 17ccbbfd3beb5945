/** Which folder may import which, in TypeScript and in C++. Type imports count too. */
import { posix } from 'node:path'
import ts from 'typescript'
import { describe, expect, test } from 'vitest'
import { sourceFiles } from './tree.js'

/** The folders of `src`. Each may import only those before it. `main.ts`, the executable, is on top. */
const FOLDERS =
  'base membership wire transport discovery messaging cluster services operate node integrations cli lab'.split(
    ' ',
  )

const BASE = 'base membership/model'
const SERVICE = `${BASE} wire messaging cluster`
const PAGE = 'operate/page lab/report npm:@observablehq/plot'

/**
 * The stricter rules within that order. Each row says what a folder may import from outside itself: folders with
 * their sub-folders, `node:` for built-in modules, and `npm:` packages. A file follows its innermost listed folder.
 */
const LAYERS: Readonly<Record<string, string>> = {
  base: 'node:',
  membership: 'base/address base/hash base/boolean-result',
  wire: 'base/address base/hash membership npm:flatbuffers',
  transport: `${BASE} wire node:`,
  'transport/detectors': '',
  discovery: `${BASE} node:`,
  'discovery/bootstrap': `${BASE} membership/founding wire/json transport discovery node:`,
  messaging: `${BASE} wire transport discovery node: npm:flatbuffers`,
  cluster: 'base membership wire transport messaging node:',

  'services/storage': `${BASE} wire node: npm:classic-level`,
  'services/directory': `${SERVICE} services/storage node:`,
  'services/date': `${SERVICE} services/directory`,
  'services/sessions': `${SERVICE} transport/limits services/storage`,
  'services/authority/protocol': 'base/address base/hash base/boolean-result membership',
  'services/authority': `${SERVICE} membership services/storage services/directory node:`,
  'services/snapshots': `${SERVICE} membership services/storage services/directory services/authority node:`,
  'services/access': `${SERVICE} services/storage services/directory services/authority services/snapshots`,
  'services/standby/protocol': 'base/address membership/model',
  'services/standby': `${SERVICE} services/authority`,
  'services/coordination': `${SERVICE} services/authority services/standby`,
  'services/units/allocation': 'base/address base/hash membership/model services/units/limits',
  'services/units': `${SERVICE} membership/downing services/directory services/date services/authority services/standby services/coordination services/snapshots services/access node:`,
  'services/locks': `${SERVICE} services/directory services/date services/authority services/standby services/coordination services/units`,
  'services/ownership': `${SERVICE} services/directory services/date services/coordination services/units services/locks`,
  'services/assembly': `${SERVICE} membership services`,
  'services/topics': `${SERVICE} services/directory`,

  'operate/page': '',
  'operate/client': `${BASE} messaging cluster services/units`,
  'operate/control-socket': 'base membership transport cluster node:',
  'operate/control-socket/server': 'base cluster operate/control-socket operate/management/socket',
  'operate/metrics': `base membership transport messaging cluster operate/client operate/control-socket/check-member
    npm:prom-client`,
  'operate/otel': `${BASE} messaging cluster operate/client operate/metrics node: npm:@opentelemetry/api`,
  'operate/management': `${BASE} transport messaging/observed messaging/message-transport cluster operate/control-socket operate/metrics node: npm:ws`,
  'operate/management/api-types': 'base membership transport/transport cluster discovery/bootstrap operate',
  'operate/management/dashboard': `base membership transport/transport messaging/dispatch/topic-names cluster operate/page
    operate/control-socket/entities operate/management/transport-status`,

  node: 'base membership transport discovery messaging cluster services operate node:',
  'node/client': `${BASE} wire/data-frame wire/json transport messaging cluster services/directory services/units operate/client node/create-transport node:`,
  'integrations/arbiters': `${BASE} wire/json discovery cluster/lease node:`,
  'integrations/frameworks': `${BASE} messaging cluster services/topics node node: npm:@nestjs npm:moleculer npm:socket.io-adapter`,
  cli: `${SERVICE} membership transport discovery services operate node integrations/arbiters node: npm:commander npm:ws
    npm:@bomb.sh/tab wire/previous-release`,

  'lab/detectors': 'base/platform/node-version transport/detectors',
  'lab/live': 'base node:',
  'lab/report': 'membership/work-counts node:',
  'lab/sim': `${SERVICE} membership transport services lab/report/work-per-node node:`,
  'lab/accuracy':
    'base membership wire transport cluster operate/page lab/detectors lab/sim lab/live lab/report node:',
  'lab/load': `${SERVICE} membership transport services/units services/authority/protocol/timing node operate/page
    lab/live lab/report node:`,
  'lab/report/page': PAGE,
  'lab/accuracy/report/page': `${PAGE} lab/accuracy`,
  'lab/load/report/page': `${PAGE} lab/load`,
  'lab/commands': `${FOLDERS.join(' ')} node: npm:commander`,
  main: 'base cli lab/commands',
}

/**
 * The parts of a folder, lowest first. A part may import only those before it. The folder's other files are on
 * top. The first five parts of `cluster` only declare types. In `messaging`, `requests/parent` precedes its
 * folder, because streams have that option too.
 */
const INNER_LAYERS: Readonly<Record<string, string>> = {
  membership: `model input-kinds work-counts collections state quorum overlay context convergence founding reachability
    data-centers downing gossip join merge leave fencing view`,
  cluster: `diagnostics/authority-facts diagnostics/ownership diagnostics/work-waits diagnostics/unit-faults
    events/events limits text events death-watches waits detection diagnostics lease founding options messaging
    entity-operator operator membership lifecycle`,
  messaging: `limits bytes headers types options check-options counters registration events memory values
    invalid-message caller-certificate message-context remote-error failures answered-failures exception-warnings
    call-options dispatch/topic-names metering flow dispatch requests/parent ports streams codecs messaging
    codec-messaging requests inbox peers turns messenger endpoint live-endpoint dialing relay shutdown routing broadcast log instances warm-up`,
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

  test('src has only the listed folders, and none imports a later one', () => {
    const rankOf = (module: string) => [...FOLDERS, 'main'].indexOf(module.split('/')[0] as string)
    expect(typescript.filter(({ path }) => rankOf(moduleOf(path)) < 0).map(({ path }) => path)).toEqual([])
    const backwards = typescript.flatMap(({ path, imports }) =>
      imports
        .filter((module) => rankOf(module) > rankOf(moduleOf(path)))
        .map((module) => `${path} imports ${module}`),
    )
    expect(backwards).toEqual([])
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
    expect(importsOf('src/membership/x.ts', text)).toEqual(['cluster/a', 'membership/b', 'node:'])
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
