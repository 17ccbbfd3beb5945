/**
 * Runs one node as a process: prints its events, leaves on a signal, and sets an exit code for supervisors.
 */

import { createHash, X509Certificate } from 'node:crypto'
import diagnostics from 'node:diagnostics_channel'
import { homedir } from 'node:os'
import { isAbsolute, join } from 'node:path'
import { formatAddress, parseAddress } from '../base/address.js'
import { errorText, isSkeinError } from '../base/errors.js'
import { DefaultLogger } from '../base/options/default-logger.js'
import type { Logger } from '../base/options/types.js'
import { systemClock } from '../base/time/clock.js'
import { dateText } from '../cluster/diagnostics/certificate-monitor.js'
import type { Closed, DiagnosticsMessage } from '../cluster/events/events.js'
import { EVENT_CHANNEL } from '../cluster/events/hub.js'
import { eventJson } from '../cluster/events/json.js'
import { RepeatSummary } from '../cluster/events/repeats.js'
import type { Membership } from '../cluster/membership.js'
import { type JoinOptions, joinWithDependencies } from '../node/join-cluster.js'
import {
  CertificateFiles,
  type CertificateSources,
  type Contents,
  isSame,
} from '../node/settings/certificate-files.js'
import type { Cluster } from '../node/skein-node.js'
import { type Controlled, failureOf } from '../operate/control-socket/commands.js'
import { Outsider } from '../operate/control-socket/outsider.js'
import { type ControlSocket, openControl } from '../operate/control-socket/server.js'
import { MembersFile } from '../services/storage/members-file.js'
import { checkServerTls, checkTls, subjectOf } from '../transport/tls-options.js'
import type { TlsOptions } from '../transport/transport.js'
import { serveParent } from './agent-control.js'
import { humanLine, type Line } from './agent-lines.js'
import { EXIT, onEndingSignal } from './exit.js'
import { USAGE_CODE } from './failure.js'
import { Output } from './output.js'
import { stdoutSink } from './stdout.js'

export interface AgentStyle {
  /** Whether to persist the member list when there is no `dataDir`. Default: true. */
  readonly memory?: boolean | undefined
  readonly json: boolean
  /** The control socket's path, or false for none. Default: where `skein members` looks. */
  readonly control?: string | false | undefined
  readonly certificates?: AgentSources | undefined
}

/** Runs until the node has ended. Resolves with the exit code. */
export async function runAgent(options: JoinOptions, style: AgentStyle): Promise<number> {
  const print = printer(style)
  const joining = new AbortController()
  let cluster: Membership | undefined
  // Serves the control commands while the node has not joined yet.
  let outsider: Outsider | undefined
  let leavesAfterJoin = false
  const onLeave = () => {
    if (cluster !== undefined) void leave(cluster, print)
    // The node is admitted, and only compares its directory. The members would take an abort for a crash.
    else if (outsider?.member !== undefined) leavesAfterJoin = true
    else joining.abort()
  }
  const unhook = hookSignals(onLeave)
  const nodeId = options.nodeId ?? String(options.advertise ?? options.listen)
  const controlled = {
    name: { cluster: options.name, nodeId },
    cluster: () => cluster ?? outsider?.member,
    outsider: () => outsider,
    leave: onLeave,
  }
  const parent = serveParent(controlled)
  let control: ControlResult | undefined
  let certificates: AgentCertificates | undefined
  const { log, flush, unsubscribe } = printEvents(print, style)
  try {
    certificates = new AgentCertificates(style.certificates)
    control = await openControlSocket(controlled, style.control)
    if (control.fault !== undefined) log({ type: 'uncontrolled', message: control.fault })
    const onNodeCreated = (node: Membership) => {
      outsider = new Outsider(node, { hasStarted: false })
    }
    const lastMembers = memoryFor(options, style, log)
    const setup = (node: Cluster) => certificates?.renewFor(node, log)
    // The agent prints all events itself.
    const logger = new DefaultLogger('none')
    const given = certificates.addTo(options)
    const management = given.management && { ...given.management, logger: managementLogger(log) }
    const all = { ...given, ...(management && { management }), setup, signal: joining.signal, logger }
    cluster = await joinWithDependencies(all, lastMembers, onNodeCreated)
    if (leavesAfterJoin) onLeave()
    return exitCode(await cluster.closed)
  } catch (error) {
    flush()
    print(failureLine(error))
    // A restart cannot fix a usage error.
    return isSkeinError(error, USAGE_CODE) ? EXIT.notBegun : EXIT.failed
  } finally {
    certificates?.stop()
    control?.socket?.close()
    parent.stop()
    unhook()
    unsubscribe()
  }
}

/** The management server has no events, so the agent prints its log. */
function managementLogger(log: (line: Line) => void): Logger {
  const at =
    (level: 'info' | 'warn' | 'error') =>
    ({ body, err }: { readonly body?: unknown; readonly err?: unknown }, text: string) => {
      const message = err === undefined ? text : `${text}: ${errorText(err)}`
      log({ type: 'management', level, message, ...(typeof body === 'string' && { body }) })
    }
  return { debug: () => {}, info: at('info'), warn: at('warn'), error: at('error') }
}

function memoryFor(
  { name, nodeId, listen, dataDir }: JoinOptions,
  { memory }: AgentStyle,
  log: (line: Line) => void,
): MembersFile | undefined {
  if (memory === false || dataDir) return undefined
  return memoryOf({ cluster: name, nodeId, listen: String(listen) }, (message) =>
    log({ type: 'memoryFault', message }),
  )
}

interface ControlResult {
  readonly socket?: ControlSocket
  /** Why the default socket could not be opened. */
  readonly fault?: string
}

/** A failure is fatal only if the user specified the path. */
async function openControlSocket(
  controlled: Controlled,
  path: AgentStyle['control'],
): Promise<ControlResult> {
  if (path === false) return {}
  try {
    return { socket: await openControl(controlled, path) }
  } catch (error) {
    if (path !== undefined) throw error
    return { fault: errorText(error) }
  }
}

/** A full disk or a closed pipe loses lines, but never stops the node. */
function printer(style: AgentStyle): (line: Line) => void {
  const text = (line: Line) => `${style.json ? eventJson(line) : humanLine(line)}\n`
  const sink = stdoutSink(() => output.failed())
  const output = new Output(sink, (lines) => text({ type: 'outputLost', lines }))
  return (line) => output.write(text(line))
}

/**
 * Prints events from the diagnostics channel, which includes those before the join. `log` holds back its
 * lines until `started` has been printed, or until `flush`.
 */
function printEvents(print: (line: Line) => void, { json }: AgentStyle) {
  let heldLines: Line[] | undefined = []
  const flush = () => {
    heldLines?.forEach(print)
    heldLines = undefined
  }
  const repeats = new RepeatSummary(systemClock, (summary) => print({ type: 'summary', ...summary }))
  const listener = (message: unknown) => {
    const { event, cluster, uid, nodeId } = message as DiagnosticsMessage
    if (event.type !== 'listening') {
      if (json || !repeats.absorbs(event)) print(event)
      return
    }
    const address = formatAddress(event.self.address)
    print({ type: 'started', pid: process.pid, cluster, nodeId, uid, address, transport: event.transport })
    flush()
  }
  diagnostics.subscribe(EVENT_CHANNEL, listener)
  const log = (line: Line): void => {
    if (heldLines === undefined) print(line)
    else heldLines.push(line)
  }
  return { log, flush, unsubscribe: () => diagnostics.unsubscribe(EVENT_CHANNEL, listener) }
}

/** If the graceful leave fails, reports the error and closes the node anyway. */
async function leave(cluster: Membership, print: (line: Line) => void): Promise<void> {
  try {
    await cluster.leave()
  } catch (error) {
    print(failureLine(error))
    await cluster.close()
  }
}

/** A close without a leave counts as a failure. */
function exitCode({ reason }: Closed): number {
  if (reason === 'left') return EXIT.done
  return reason === 'downed' || reason === 'quarantined' ? EXIT.removed : EXIT.failed
}

function failureLine(error: unknown): Line {
  return { type: 'failed', ...failureOf(error) }
}

/** The first signal calls `onFirst`. The second exits the process. */
function hookSignals(onFirst: () => void): () => void {
  let hasBeenSignalled = false
  return onEndingSignal((signal) => {
    if (hasBeenSignalled) process.exit(EXIT[signal])
    hasBeenSignalled = true
    onFirst()
  })
}

// Locates the file in which an agent without a data directory persists its member list: one file per node in
// the user's state directory. A node on port 0 has no stable identity, so it gets no file.

interface RememberedNode {
  readonly cluster: string
  /** Undefined if it defaults to the address. */
  readonly nodeId: string | undefined
  readonly listen: string
}

/** Limits the readable part of the file name. The digest makes the name unique. */
const LABEL_CHARACTERS_MAX = 32
const DIGEST_DIGITS = 16

/** Returns undefined if the node gets no file. Does no I/O; `log` receives later read and write errors. */
export function memoryOf(node: RememberedNode, log: (message: string) => void): MembersFile | undefined {
  const { port = 0 } = parseAddress(node.listen) ?? {}
  if (port === 0) return undefined
  const folder = stateFolder()
  if (folder === undefined) {
    log(`cannot persist the member list: there is no home directory; ${REMEDY}`)
    return undefined
  }
  return new MembersFile(join(folder, fileNameOf(node)), node.cluster, ({ path, fault }) =>
    log(`cannot use the saved member list in ${path}: ${fault}; ${REMEDY}`),
  )
}

const REMEDY = 'the node keeps running. Set $XDG_STATE_HOME to another directory, or pass --no-memory'

/** The XDG specification says to ignore a relative path. */
function stateFolder(): string | undefined {
  const given = process.env['XDG_STATE_HOME'] ?? ''
  if (isAbsolute(given)) return join(given, 'skein')
  const home = homeFolder()
  return isAbsolute(home) ? join(home, '.local', 'state', 'skein') : undefined
}

/** `homedir()` throws for a user without a passwd entry. */
function homeFolder(): string {
  try {
    return homedir()
  } catch {
    return ''
  }
}

/** Returns a unique file name without path separators, whatever the inputs contain. */
export function fileNameOf({ cluster, nodeId, listen }: RememberedNode): string {
  const names = [cluster, nodeId ?? listen]
  const digest = createHash('sha256')
    .update(JSON.stringify([...names, listen]))
    .digest('hex')
  return `${[...names.map(labelOf), digest.slice(0, DIGEST_DIGITS)].join('-')}.json`
}

function labelOf(name: string): string {
  return name.replace(/[^A-Za-z0-9_]+/g, '_').slice(0, LABEL_CHARACTERS_MAX)
}

// Loads an agent's certificates at startup, and reloads them when their files change or on SIGHUP.

const POLL_INTERVAL_MS = 1000

type Owner = RenewalParts['of']

/** The certificate sources of the node and, if it has its own, of the management server. */
type AgentSources = Readonly<Partial<Record<Owner, CertificateSources | undefined>>>

export class AgentCertificates {
  readonly #initial = new Map<Owner, { readonly files: CertificateFiles; readonly tls: TlsOptions }>()
  #stop = (): void => {}

  /** Throws `ERR_SKEIN_INVALID_OPTION`. */
  constructor(all: AgentSources = {}) {
    for (const of of ['node', 'management'] as const) {
      const sources = all[of]
      if (sources === undefined) continue
      const files = new CertificateFiles(sources, of === 'node' ? checkTls : checkServerTls)
      this.#initial.set(of, { files, tls: files.certificatesIn(files.first) })
    }
  }

  addTo(options: JoinOptions): JoinOptions {
    const [node, management] = [this.#initial.get('node'), this.#initial.get('management')]
    return {
      ...options,
      ...(node && { tls: node.tls }),
      ...(management && { management: { ...options.management, tls: management.tls } }),
    }
  }

  /**
   * Starts reloading. Without certificates it installs no handler, so SIGHUP still terminates the process.
   */
  renewFor(node: Cluster, log: (line: Line) => void): void {
    if (this.#initial.size === 0) return
    const renewals = [...this.#initial].map(([of, { files, tls }]) => {
      const use = (next: TlsOptions) => node.setTls(next, of)
      return new CertificateRenewal(files, tls, { of, use, log })
    })
    let isReloadRequested = false
    let isPolling = false
    // Polls must not overlap, or older contents could be applied after newer ones.
    const poll = async () => {
      if (isPolling) return
      isPolling = true
      const isForced = isReloadRequested
      isReloadRequested = false
      for (const renewal of renewals) await renewal.look(isForced)
      isPolling = false
      if (isReloadRequested) void poll()
    }
    const requestReload = () => {
      isReloadRequested = true
      void poll()
    }
    const timer = setInterval(poll, POLL_INTERVAL_MS).unref()
    process.on('SIGHUP', requestReload)
    this.#stop = () => {
      clearInterval(timer)
      process.off('SIGHUP', requestReload)
    }
  }

  stop(): void {
    this.#stop()
  }
}

interface RenewalParts {
  readonly of: 'node' | 'management'
  /** Applies the certificates, or throws if they are unusable. */
  readonly use: (tls: TlsOptions) => void
  readonly log: (line: Line) => void
}

/**
 * Reloads an agent's certificates when their files change; `setTls` validates them. It compares contents,
 * because Kubernetes swaps a directory symlink, which neither file watchers nor timestamps reliably show.
 */
export class CertificateRenewal {
  readonly #files: CertificateFiles
  readonly #parts: RenewalParts
  #inUse: Contents
  #lastRead: Contents
  #validUntil = ''
  /** The last error, so that it is reported only once. */
  #lastError: string | undefined

  /** `tls` is what the node was started with. */
  constructor(files: CertificateFiles, tls: TlsOptions, parts: RenewalParts) {
    this.#files = files
    this.#parts = parts
    this.#inUse = files.first
    this.#lastRead = files.first
    this.#loaded(tls)
  }

  /**
   * Applies a change once two reads agree, because files are written one by one. `isForced` applies it now.
   */
  async look(isForced = false): Promise<void> {
    const contents = await this.#files.read()
    const isSameAsLastRead = isSame(contents, this.#lastRead)
    this.#lastRead = contents
    const isInUse = isSame(contents, this.#inUse)
    if (isForced || isInUse) this.#lastError = undefined
    if (isForced || (isSameAsLastRead && !isInUse)) this.#tryApply(contents)
  }

  /** Retried on each poll, because a certificate may become valid later. */
  #tryApply(contents: Contents): void {
    try {
      const tls = this.#files.certificatesIn(contents)
      this.#parts.use(tls)
      this.#loaded(tls)
    } catch (error) {
      const { message } = error as Error
      if (message === this.#lastError) return
      this.#lastError = message
      const kept = `The old ones stay in use, and are valid until ${this.#validUntil}`
      this.#warn(
        `new certificates cannot be used: ${message}. ${kept}; correct the files, and they will be reloaded`,
      )
      return
    }
    this.#inUse = contents
    this.#lastError = undefined
  }

  #loaded(tls: TlsOptions): void {
    const certificate = new X509Certificate(tls.cert)
    const { of, log } = this.#parts
    this.#validUntil = dateText(Date.parse(certificate.validTo))
    log({
      type: 'certificateLoaded',
      of,
      subject: subjectOf(certificate),
      serial: certificate.serialNumber,
      validUntil: this.#validUntil,
    })
  }

  #warn(message: string): void {
    this.#parts.log({ type: 'certificateFault', of: this.#parts.of, message })
  }
}
