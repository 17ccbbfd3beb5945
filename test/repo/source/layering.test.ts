/** Arrows point one way: core <- wire <- messaging <- cluster <- everything else; native/core <- native/io <- native/binding. */
import { posix } from 'node:path'
import ts from 'typescript'
import { describe, expect, test } from 'vitest'
import { sourceFiles } from './tree.js'

interface Layer {
  /** Files of the layer, by path. */
  readonly files: RegExp
  /** What they may import besides each other, by path for our own files, by name for packages and node. */
  readonly may: readonly RegExp[]
}

const ERRORS = /^src\/errors\.ts$/
/** The first import of every entry, and where files lie that are no modules. */
const PACKAGE = /^src\/(node-version|own-files)\.ts$/
const CORE = /^src\/core\//
const ADDRESS = /^src\/core\/address\.ts$/
const WIRE = /^src\/wire\//
const TRANSPORT = /^src\/transport\//
const DETECTORS = /^src\/detectors\//
/** The virtual clock and the seeded generator stand below the memory transport; the simulator stands above the shell. */
const CLOCK = /^src\/time\//
const MACHINE_CLOCK = /^src\/machine-clock\.ts$/
const SIM = /^src\/lab\/sim\//
/** Who runs what: as pure as the core. */
const WORK_MACHINE =
  /^src\/services\/units\/(machine|keeper|shares|zone-quotas|runner|known-member|refused-members|latest-date|placement|offer|fence|work-io|limits)\.ts$/
const OPTIONS = /^src\/options\//
const MESSAGING = /^src\/messaging\//
const CLUSTER = /^src\/cluster\//
const DISCOVERY = /^src\/discovery\//
const CONTROL = /^src\/operate\/control-socket\//
/** Processes with live nodes in them, whatever they measure. */
const LIVE = /^src\/lab\/live\//
/** What fills an HTML report, and what runs in its page, in a browser. */
const REPORT = /^src\/lab\/report\/(?!page\/)/
const PAGE = /^src\/(lab\/report\/page|page\/(?!words\.))/
/** What programs and pages both say. */
const REPORT_WORDS = /^src\/(page\/words|lab\/report\/run-facts)\.ts$/
const PLOT = /^@observablehq\/plot$/
const NODE = /^node:/

/** The wire as the transport knows it: frames, not membership. */
const FRAMES =
  /^src\/wire\/(frame|data-frame|hello|lane-move|crc32c|pool|uid-text|generated\/(frame-.*|hello|heartbeat|watch|refusal.*|quarantine.*|goodbye.*|lane))\.ts$/

/** What the adapters for frameworks share, and what they stand on: a node as its users know it. */
const FRAMEWORKS = /^src\/frameworks\/[^/]+$/
const UNDER_FRAMEWORKS = [
  /^src\/(skein-node|core\/(address|model)|cluster\/events|services\/topics\/registry)\.ts$/,
  /^src\/messaging\/(headers|messaging|routing\/router)\.ts$/,
  OPTIONS,
  ERRORS,
]

const LAYERS: Readonly<Record<string, Layer>> = {
  errors: { files: ERRORS, may: [] },
  package: { files: PACKAGE, may: [NODE] },
  core: { files: CORE, may: [] },
  wire: { files: WIRE, may: [CORE, /^src\/transport\/(transport|limits)\.ts$/, /^flatbuffers$/] },
  detectors: { files: DETECTORS, may: [] },
  transport: { files: TRANSPORT, may: [ADDRESS, FRAMES, ERRORS, DETECTORS, CLOCK, NODE] },
  clock: { files: CLOCK, may: [] },
  machineClock: { files: MACHINE_CLOCK, may: [NODE] },
  words: { files: /^src\/page\/words\.ts$/, may: [] },
  sim: {
    files: SIM,
    may: [
      CORE,
      WIRE,
      TRANSPORT,
      CLUSTER,
      CLOCK,
      DETECTORS,
      /^src\/services\/(units|snapshots|directory)\/|^src\/services\/storage\/storage\.ts$/,
      ERRORS,
    ],
  },
  accuracy: {
    files: /^src\/lab\/accuracy\/(?!report\/page\/)/,
    may: [
      CORE,
      WIRE,
      TRANSPORT,
      OPTIONS,
      CLUSTER,
      SIM,
      CLOCK,
      DETECTORS,
      LIVE,
      REPORT,
      REPORT_WORDS,
      ERRORS,
      NODE,
    ],
  },
  live: { files: LIVE, may: [NODE] },
  load: {
    files: /^src\/lab\/load\/(?!report\/page\/)/,
    may: [
      CORE,
      TRANSPORT,
      OPTIONS,
      MESSAGING,
      CLUSTER,
      /^src\/(index|load|skein-node)\.ts$/,
      LIVE,
      REPORT,
      REPORT_WORDS,
      ERRORS,
      NODE,
    ],
  },
  report: { files: REPORT, may: [NODE] },
  page: { files: PAGE, may: [REPORT_WORDS, PLOT] },
  accuracyPage: {
    files: /^src\/lab\/accuracy\/report\/page\//,
    may: [PAGE, PLOT, /^src\/lab\/accuracy\/(summary\/.*|result|scenarios|report\/report-data)\.ts$/],
  },
  loadPage: {
    files: /^src\/lab\/load\/report\/page\//,
    may: [
      PAGE,
      REPORT_WORDS,
      PLOT,
      /^src\/lab\/load\/(result|growth|verdicts\/words|report\/report-data)\.ts$/,
    ],
  },
  options: {
    files: OPTIONS,
    may: [
      ADDRESS,
      /^src\/transport\/(transport|limits|defaults|tls-options|bad-tls-option)\.ts$/,
      ERRORS,
      NODE,
    ],
  },
  messaging: {
    files: MESSAGING,
    // Of membership it knows what a member is, for routing.
    may: [
      ADDRESS,
      /^src\/core\/(model|hash|limits)\.ts$/,
      /^src\/wire\/(data-frame|verify)\.ts$/,
      TRANSPORT,
      CLOCK,
      OPTIONS,
      ERRORS,
      NODE,
      /^flatbuffers$/,
    ],
  },
  cluster: {
    files: CLUSTER,
    may: [CORE, WIRE, TRANSPORT, CLOCK, MACHINE_CLOCK, DETECTORS, OPTIONS, MESSAGING, ERRORS, NODE],
  },
  client: {
    files: /^src\/client\//,
    may: [
      ADDRESS,
      /^src\/core\/(model|limits)\.ts$/,
      TRANSPORT,
      CLOCK,
      OPTIONS,
      MESSAGING,
      CLUSTER,
      ERRORS,
      NODE,
    ],
  },
  bootstrap: {
    files: /^src\/bootstrap\//,
    may: [
      ADDRESS,
      /^src\/core\/model\.ts$/,
      /^src\/discovery\/discovery\.ts$/,
      /^src\/transport\/certificate-hosts\.ts$/,
      CLOCK,
      OPTIONS,
      ERRORS,
      NODE,
    ],
  },
  control: { files: CONTROL, may: [CORE, CLUSTER, OPTIONS, /^src\/transport\/transport\.ts$/, ERRORS, NODE] },
  management: {
    files: /^src\/operate\/management\/(?!dashboard\/)/,
    may: [
      ADDRESS,
      /^src\/core\/model\.ts$/,
      /^src\/operate\/metrics\/collecting\.ts$/,
      /^src\/transport\/(transport|tls-options)\.ts$/,
      CLUSTER,
      CONTROL,
      OPTIONS,
      ERRORS,
      NODE,
      /^(ws|uWebSockets\.js)$/,
    ],
  },
  // It runs in a browser: of what lies below it takes values and words, and nothing that needs a node.
  dashboard: {
    files: /^src\/operate\/management\/dashboard\//,
    may: [
      PAGE,
      REPORT_WORDS,
      ADDRESS,
      /^src\/core\/(model|explain|downing\/decide-all|zones\/zones)\.ts$/,
      /^src\/cluster\/(duration-text|event-text|events|explanation|zone-text)\.ts$/,
      /^src\/(transport\/transport|options\/types)\.ts$/,
    ],
  },
  discovery: { files: DISCOVERY, may: [ADDRESS, OPTIONS, ERRORS, NODE] },
  metrics: {
    files: /^src\/operate\/metrics\//,
    may: [
      CORE,
      CLUSTER,
      /^src\/transport\/(transport|control\/counters)\.ts$/,
      /^src\/messaging\/messaging\.ts$/,
      OPTIONS,
      /^prom-client$/,
    ],
  },
  // What stands on a member. Each knows the ones above it here.
  storage: {
    files: /^src\/services\/storage\//,
    may: [ADDRESS, /^src\/wire\/crc32c\.ts$/, MACHINE_CLOCK, OPTIONS, ERRORS, NODE, /^classic-level$/],
  },
  directory: {
    files: /^src\/services\/directory\//,
    may: [
      ADDRESS,
      /^src\/core\/(model|limits|hash|settings)\.ts$/,
      CLUSTER,
      OPTIONS,
      /^src\/services\/storage\/storage\.ts$/,
      CLOCK,
      ERRORS,
      NODE,
    ],
  },
  snapshots: {
    files: /^src\/services\/snapshots\//,
    may: [
      ADDRESS,
      /^src\/core\/(model|site|downing\/strategy)\.ts$/,
      /^src\/messaging\/routing\/hash\.ts$/,
      CLUSTER,
      OPTIONS,
      CLOCK,
      /^src\/services\/storage\//,
      /^src\/services\/directory\/(directory|known-node)\.ts$/,
      ERRORS,
      NODE,
    ],
  },
  work: {
    files:
      /^src\/services\/units\/(?!(machine|keeper|shares|zone-quotas|runner|known-member|refused-members|latest-date|placement|offer|fence|work-io|limits)\.ts)/,
    may: [
      WORK_MACHINE,
      ADDRESS,
      /^src\/core\/model\.ts$/,
      CLUSTER,
      OPTIONS,
      CLOCK,
      /^src\/services\/directory\/directory\.ts$/,
      /^src\/services\/snapshots\/snapshot-store\.ts$/,
      /^src\/services\/topics\/(framed|limits)\.ts$/,
      /^node:async_hooks$/,
      MESSAGING,
      ERRORS,
    ],
  },
  workMachine: { files: WORK_MACHINE, may: [/^src\/core\/(address|model|hash|site)\.ts$/] },
  locks: {
    files: /^src\/services\/locks\//,
    may: [
      ADDRESS,
      /^src\/core\/model\.ts$/,
      /^src\/services\/units\//,
      /^src\/services\/directory\/directory\.ts$/,
      CLUSTER,
      MESSAGING,
      OPTIONS,
      ERRORS,
    ],
  },
  sessions: {
    files: /^src\/services\/sessions\//,
    may: [
      ADDRESS,
      /^src\/core\/model\.ts$/,
      CLUSTER,
      MESSAGING,
      OPTIONS,
      CLOCK,
      /^src\/transport\/limits\.ts$/,
      /^src\/services\/storage\/storage\.ts$/,
      ERRORS,
      NODE,
    ],
  },
  tools: {
    files: /^src\/services\/topics\//,
    may: [
      ADDRESS,
      /^src\/core\/model\.ts$/,
      CLOCK,
      MESSAGING,
      CLUSTER,
      OPTIONS,
      /^src\/services\/units\/messages\.ts$/,
      /^src\/services\/directory\/directory\.ts$/,
      ERRORS,
    ],
  },
  /** Where a member and what may stand around it are put together. */
  wholeNode: {
    files: /^src\/(join-cluster|join-options|describe-join-options|node-management|skein-node)\.ts$/,
    may: [
      /^src\/services\//,
      ADDRESS,
      CLUSTER,
      CONTROL,
      OPTIONS,
      /^src\/(bootstrap|operate\/management)\//,
      /^src\/transport\/(transport|tls-options)\.ts$/,
      CLOCK,
      ERRORS,
    ],
  },
  otel: {
    files: /^src\/operate\/otel\//,
    may: [
      CORE,
      CLUSTER,
      /^src\/messaging\/(request-tracing|interceptors|headers|topics|bytes|failures)\.ts$/,
      /^src\/operate\/metrics\/(catalogue|metric|reading)\.ts$/,
      OPTIONS,
      ERRORS,
      /^@opentelemetry\/api$/,
      NODE,
    ],
  },
  frameworks: { files: FRAMEWORKS, may: UNDER_FRAMEWORKS },
  socketIo: {
    files: /^src\/frameworks\/socket-io\//,
    may: [FRAMEWORKS, ...UNDER_FRAMEWORKS, /^socket\.io-adapter$/],
  },
  nestjs: {
    files: /^src\/frameworks\/nestjs\//,
    may: [FRAMEWORKS, ...UNDER_FRAMEWORKS, /^@nestjs\/(common|microservices)$/],
  },
  moleculer: {
    files: /^src\/frameworks\/moleculer\//,
    may: [
      FRAMEWORKS,
      ...UNDER_FRAMEWORKS,
      /^src\/(join-cluster|cluster\/describe-options)\.ts$/,
      /^moleculer$/,
    ],
  },
  index: {
    files: /^src\/(index|detectors|load|operator|transport|moved-types)\.ts$/,
    may: [
      CORE,
      CLUSTER,
      CONTROL,
      MESSAGING,
      OPTIONS,
      DETECTORS,
      /^src\/(join-cluster|skein-node|(bootstrap|operate\/management)\/options)\.ts$/,
      /^src\/describe-join-options\.ts$/,
      /^src\/(services|client)\//,
      /^src\/transport\/transport\.ts$/,
      ERRORS,
    ],
  },
  testing: {
    files: /^src\/(testing\.ts$|test-cluster\/)/,
    may: [
      /^src\/(join-cluster|skein-node|cluster\/(deferred|last-members))\.ts$/,
      /^src\/services\/(snapshots\/object-(snapshots|store)|storage\/(limits|storage))\.ts$/,
      /^src\/transport\/memory\//,
      CORE,
      CLOCK,
      OPTIONS,
      ERRORS,
      NODE,
    ],
  },
  cli: { files: /^src\/cli\//, may: [/^src\//, NODE, /^(commander|ws|@bomb\.sh\/tab\/commander)$/] },
}

const typescript = sourceFiles('src').filter(({ path }) => path.endsWith('.ts'))

/** Everything a file imports, types included: paths from the root for our own files, the specifier for others. */
function importsOf(path: string, text: string): string[] {
  return ts.preProcessFile(text).importedFiles.map(({ fileName }) => {
    if (!fileName.startsWith('.')) return fileName
    return posix.join(posix.dirname(path), fileName).replace(/\.js$/, '.ts')
  })
}

describe('TypeScript', () => {
  test('every file belongs to exactly one layer', () => {
    const homeless = typescript.filter(
      ({ path }) => Object.values(LAYERS).filter((l) => l.files.test(path)).length !== 1,
    )
    expect(homeless.map(({ path }) => path)).toEqual([])
  })

  test.each(Object.entries(LAYERS))('%s imports only what lies below it', (_, layer) => {
    const files = typescript.filter(({ path }) => layer.files.test(path))
    expect(files.length).toBeGreaterThan(0)
    const wrong = files.flatMap(({ path, text }) =>
      importsOf(path, text)
        .filter((imported) => ![layer.files, PACKAGE, ...layer.may].some((allowed) => allowed.test(imported)))
        .map((imported) => `${path} imports ${imported}`),
    )
    expect(wrong).toEqual([])
  })

  test('the rule sees type imports, re-exports and dynamic imports', () => {
    const text = `import type { A } from '../cluster/a.js'\nexport { b } from './b.js'\nconst c = import('node:fs')\n`
    expect(importsOf('src/core/x.ts', text)).toEqual(['src/cluster/a.ts', 'src/core/b.ts', 'node:fs'])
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

  test('native/core knows no system', () => {
    const all = included('native/core')
    expect(all.length).toBeGreaterThan(0)
    expect(all.filter((line) => SYSTEM.test(line) || UPPER.test(line))).toEqual([])
  })

  test('native/io knows no Node-API', () => {
    const all = included('native/io')
    expect(all.length).toBeGreaterThan(0)
    expect(all.filter((line) => NODE_API.test(line) || /: (\.\.\/)?binding\//.test(line))).toEqual([])
  })
})
