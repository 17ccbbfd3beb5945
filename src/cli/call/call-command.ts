/** `skein call`: calls a handler of a transport or a member. */
import { Command, Option } from 'commander'
import { parseAddress } from '../../base/address.js'
import { isSkeinError, SkeinError } from '../../base/errors.js'
import { jsonSizeFault } from '../../base/options/json-text.js'
import { printable } from '../../base/options/printable.js'
import { BadText, decodeText, readTextFile } from '../../base/options/text-file.js'
import { readAtMost } from '../../base/platform/read-at-most.js'
import { timeoutCheck } from '../../messaging/check-options.js'
import type { Codec } from '../../messaging/codecs/codec.js'
import { message } from '../../messaging/codecs/message-type.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import type { MessageTransport } from '../../messaging/message-transport.js'
import { declaredCodeReceived } from '../../messaging/remote-error.js'
import { createTransport } from '../../node/create-transport.js'
import { CertificateFiles } from '../../node/settings/certificate-files.js'
import { TLS_SETTINGS } from '../../node/settings/table.js'
import { nodeSources, type TlsFlags } from '../../node/settings/tls.js'
import { readLines, withFinalNewline } from '../../operate/control-socket/line-reader.js'
import { silent } from '../../transport/network-options.js'
import { checkTls } from '../../transport/tls-options.js'
import { EXIT, type ExitName, exitHelp } from '../exit.js'
import { clusterSecretsIn, secretsFromEnv, whole } from '../flag-parser.js'
import { linePrinter } from '../line-printer.js'
import { OperatorError, wrongUsage } from '../operate/operator-error.js'
import { addSettingFlags } from '../setting-flags.js'
import { stdoutFlushed } from '../stdout.js'
import { bytesOf, ENCODINGS, type Encoding, lineOf } from './encodings.js'

interface CallFlags extends TlsFlags {
  readonly header?: readonly string[]
  readonly headerFile?: string
  readonly timeoutMs?: number
  readonly stream?: true
  readonly raw?: true
  readonly encoding: Encoding
  readonly name?: string
  readonly cluster?: string
  readonly secretFile?: readonly string[]
  readonly json?: true
}

const TLS_FLAGS = {
  ...TLS_SETTINGS,
  tlsDir: { ...TLS_SETTINGS.tlsDir, help: 'enable TLS with tls.crt, tls.key and ca.crt from this directory' },
  tlsCertFile: { ...TLS_SETTINGS.tlsCertFile, help: 'a file with the certificate of this caller' },
}

const EXAMPLES = `
Examples:
  skein call pricing:7355 price '{"sku":"pear"}' -H 'tenant: acme'
  skein call 10.0.0.5:7355 order.get - --cluster orders --secret-file secret < order.json`

const MEANINGS = {
  done: 'success',
  failed: 'the handler threw, or the stream broke',
  notBegun: 'usage error',
  unavailable: 'unreachable or busy',
  rejected: 'the handshake failed: wrong secret, TLS or name',
  noHandler: 'no handler for the topic, or shutting down',
  timedOut: 'timeout',
  invalid: 'the handler refused the value as invalid',
  declared: 'a declared error',
} as const

export function callCommand(): Command {
  const command = new Command('call')
    .description('call a handler of a service or a member, and print each response as a line of JSON')
    .argument('<address>', 'host:port on which the service or member listens')
    .argument('<topic>', 'name of the message type')
    .argument('[json]', `the value, or ${STDIN} to read it from standard input`)
    .option('-H, --header <name: value>', 'a header; can be repeated', (text, before: string[] = []) => [
      ...before,
      text,
    ])
    .option('--header-file <path>', 'file with one header per line, for tokens')
    .option(
      '--timeout-ms <ms>',
      'how long the call may take (default: 10000 for a request, no limit for a stream)',
      whole,
    )
    .option(
      '--stream',
      `open a stream even if the topic has a request handler; with ${STDIN}, send each line as a value`,
    )
    .option('--raw', 'the stream has no message type: send plain bytes, and print each chunk')
    .addOption(
      new Option('--encoding <encoding>', 'how the handler encodes values')
        .choices(ENCODINGS)
        .default('json'),
    )
    .option('--name <name>', "the service's name option (default: transport)")
    .addOption(new Option('--cluster <name>', "the name of the member's cluster").conflicts('name'))
    .addOption(
      new Option('--secret-file <path>', 'file with the shared secret (default: $SKEIN_SECRET)')
        .env('SKEIN_SECRET_FILE')
        .argParser(clusterSecretsIn),
    )
  return addSettingFlags(command, TLS_FLAGS)
    .option('--json', 'print an error as JSON')
    .addHelpText('after', `${EXAMPLES}\n${exitHelp(MEANINGS)}`)
    .action(async (address: string, topic: string, value: string | undefined, flags: CallFlags) => {
      try {
        await run(address, topic, value, flags)
      } catch (error) {
        process.exitCode = reportFailure(error, flags.json === true)
      }
    })
}

async function run(
  address: string,
  topic: string,
  argument: string | undefined,
  flags: CallFlags,
): Promise<void> {
  if (parseAddress(address) === undefined)
    throw wrongUsage(`the address is ${JSON.stringify(address)}: expected host:port, such as pricing:7355`)
  const { encoding, timeoutMs } = flags
  if (timeoutMs !== undefined) timeoutCheck(timeoutMs, '--timeout-ms')
  const headers = headersOf(flags.header ?? [], flags.headerFile)
  const controller = new AbortController()
  const { signal } = controller
  const abort = (error: SkeinError) => controller.abort(error)
  const isRaw = flags.raw === true
  const print = linePrinter()
  const call: Call = { address, topic, encoding, headers, timeoutMs, isRaw, signal, abort, print }
  const sources = nodeSources(flags)
  const files = sources && new CertificateFiles(sources, checkTls)
  const tls = files?.certificatesIn(files.first)
  const isStream = flags.stream === true || isRaw
  const readsLines = isStream && argument === STDIN
  const value = readsLines ? undefined : await oneValue(argument, encoding)
  const transport = await createTransport({
    name: flags.name ?? flags.cluster,
    secret: flags.secretFile ?? secretsFromEnv(),
    tls,
    logger: silent,
  })
  const explain = watchDial(transport, call)
  try {
    if (value === undefined) await stream(transport, call, valuesOfLines(encoding))
    else await (isStream ? stream(transport, call, [value]) : request(transport, call, value))
  } catch (error) {
    throw explain(error)
  } finally {
    // The handler may end a stream while its input is still open.
    if (readsLines) process.stdin.destroy()
    await transport.close()
  }
}

// Tells a service that cannot be reached from one that refuses the handshake.

/** Ends the call at the first failed dial, which a stream would outwait. Returns a function that refines its error. */
function watchDial(
  transport: MessageTransport,
  { address, signal, abort }: Call,
): (error: unknown) => unknown {
  let state: 'dialling' | 'rejected' | 'linked' = 'dialling'
  const onRejected = () => {
    if (state === 'dialling') state = 'rejected'
  }
  transport.on('linkUp', () => {
    state = 'linked'
  })
  transport.on('badInput', onRejected)
  transport.on('refused', ({ reason }) => reason !== 'busy' && reason !== 'shuttingDown' && onRejected())
  transport.on('gated', ({ reason, lookupFailure, isAccepted }) => {
    if (state === 'linked' || isAccepted === true) return
    if (reason === 'handshake') return onRejected()
    const why = lookupFailure === undefined ? reason : `the DNS lookup failed with ${lookupFailure}`
    abort(
      new SkeinError(
        'ERR_SKEIN_UNREACHABLE',
        `cannot connect to ${address} (${why}); nothing was sent. Check the address, and that the service runs`,
      ),
    )
  })
  return (error) => {
    if (signal.aborted) return signal.reason
    if (state !== 'rejected' || !isSkeinError(error, 'ERR_SKEIN_UNREACHABLE')) return error
    return new OperatorError(error.message, error.code, EXIT.rejected)
  }
}

// Reads the values and headers of `skein call`.

/** The argument that stands for standard input. */
const STDIN = '-'

const VALUE_BYTES_MAX = MESSAGING_LIMITS.messageBytesMax
const HEADER_FILE_BYTES_MAX = 64 * 1024

const tooLong = (source: string) =>
  wrongUsage(`${source} has more than ${VALUE_BYTES_MAX / 1024 ** 2} MiB, which is the limit for one value`)

/** No argument means no bytes, which a typed handler receives as `undefined`. */
async function oneValue(argument: string | undefined, encoding: Encoding): Promise<Uint8Array> {
  if (argument !== STDIN)
    return argument === undefined ? new Uint8Array(0) : bytesOf(argument, encoding, 'the value')
  const bytes = await readAtMost(process.stdin, VALUE_BYTES_MAX)
  if (bytes === undefined) throw tooLong('standard input')
  return encoding === 'text'
    ? bytes
    : bytesOf(textIn(bytes, encoding, 'standard input').trim(), encoding, 'standard input')
}

/** Yields a value for each line of standard input that is not blank, as fast as the handler reads them. */
async function* valuesOfLines(encoding: Encoding): AsyncGenerator<Uint8Array> {
  let count = 0
  const source = () => `line ${count + 1} of standard input`
  const lines = readLines(withFinalNewline(process.stdin), VALUE_BYTES_MAX, () => tooLong(source()))
  for await (const bytes of lines) {
    const line = textIn(bytes, encoding, source()).replace(/\r$/, '')
    if (line.trim() !== '') yield bytesOf(line, encoding, source())
    count += 1
  }
}

function textIn(bytes: Uint8Array, encoding: Encoding, source: string): string {
  const refusal = (why: string) => wrongUsage(`${source} cannot be read: ${why}`)
  const isParsed = encoding === 'json' || encoding === 'structured'
  const sizeFault = isParsed ? jsonSizeFault(bytes.length, 'this command') : undefined
  if (sizeFault !== undefined) throw refusal(sizeFault)
  try {
    return decodeText(bytes)
  } catch (error) {
    throw refusal((error as BadText).message)
  }
}

/** Errors never quote a header, which may hold a token. */
function headersOf(given: readonly string[], file: string | undefined): Record<string, string> {
  const lines = [...(file === undefined ? [] : linesIn(file)), ...given]
  return Object.fromEntries(
    lines.map((line) => {
      const [, name, value] = /^\s*([^:=\s]+)\s*[:=](.*)$/s.exec(line) ?? []
      if (name === undefined) throw wrongUsage('a header has no name or no colon. Write it as "name: value"')
      return [name, value!.trim()]
    }),
  )
}

function linesIn(file: string): string[] {
  try {
    return readTextFile(file, HEADER_FILE_BYTES_MAX)
      .split('\n')
      .filter((line) => line.trim() !== '')
  } catch (error) {
    throw error instanceof BadText
      ? wrongUsage(`--header-file ${file} cannot be read: ${error.message}`)
      : error
  }
}

// Reports why `skein call` has failed, and chooses its exit code.

const EXITS: Readonly<Partial<Record<string, ExitName>>> = {
  ERR_SKEIN_INVALID_OPTION: 'notBegun',
  ERR_SKEIN_FRAME_TOO_LARGE: 'notBegun',
  ERR_SKEIN_UNREACHABLE: 'unavailable',
  ERR_SKEIN_BUSY: 'unavailable',
  ERR_SKEIN_NO_HANDLER: 'noHandler',
  ERR_SKEIN_TIMEOUT: 'timedOut',
  ERR_SKEIN_INVALID_MESSAGE: 'invalid',
}

/** The library's errors name options. These are the flags for them. */
const HINTS: readonly (readonly [pattern: RegExp, exit: ExitName, hint: string])[] = [
  [/`name`/, 'rejected', "Pass a service's name with --name, or a member's cluster with --cluster"],
  [/`secret`/, 'rejected', 'The flag for the secret is --secret-file'],
  [/`tls|certificate/, 'rejected', 'The flag for certificates is --tls-dir'],
  [/cannot decode it/, 'invalid', 'If the handler does not take JSON, pass --encoding'],
  [/^codec message, /, 'failed', 'If the stream has no message type, pass --raw'],
]

interface Cause {
  readonly name: string
  readonly message: string
  readonly code?: unknown
  readonly details?: unknown
}

function exitOf(error: SkeinError | OperatorError): number {
  if (error instanceof OperatorError) return error.exit
  return EXIT[declaredCodeReceived(error) === undefined ? (EXITS[error.code] ?? 'failed') : 'declared']
}

/** Prints the error to standard error, and returns the exit code. Rethrows unexpected errors. */
function reportFailure(error: unknown, asJson: boolean): number {
  if (!isSkeinError(error) && !(error instanceof OperatorError)) throw error
  const exit = exitOf(error)
  const hints = HINTS.filter(([pattern, of]) => EXIT[of] === exit && pattern.test(error.message))
  const message = [error.message, ...hints.map(([, , hint]) => hint)].join('. ')
  const { code, maybeHandled, issues } = error as SkeinError & { readonly issues?: unknown }
  const thrown = code === 'ERR_SKEIN_REMOTE_ERROR' ? (error.cause as Cause | undefined) : undefined
  const cause = thrown && {
    name: thrown.name,
    message: thrown.message,
    code: thrown.code,
    details: thrown.details,
  }
  const lines = asJson
    ? [JSON.stringify({ error: { code, message, maybeHandled, cause, issues } })]
    : [`${code}: ${message}`, ...causeLines(cause)]
  process.stderr.write(`${lines.map(printable).join('\n')}\n`)
  return exit
}

function causeLines(cause: Cause | undefined): string[] {
  if (cause === undefined) return []
  const { name, code, details } = cause
  const fields = { name: name === 'Error' ? undefined : name, code, details: JSON.stringify(details) }
  return Object.entries(fields).flatMap(([key, value]) => (value === undefined ? [] : [`  ${key}: ${value}`]))
}

// Makes the one call of `skein call`, and prints its responses.

interface Call {
  readonly address: string
  readonly topic: string
  readonly encoding: Encoding
  readonly headers: Readonly<Record<string, string>>
  readonly timeoutMs: number | undefined
  /** The stream carries plain bytes, instead of the values of a message type. */
  readonly isRaw: boolean
  readonly signal: AbortSignal
  abort(error: SkeinError): void
  print(line: string): void
}

type Values = AsyncIterable<Uint8Array> | readonly Uint8Array[]

const BYTES: Codec<Uint8Array> = { name: 'bytes', encode: (bytes) => bytes, decode: (bytes) => bytes }

/** Opens a stream instead if the topic has no request handler. The refused request has had no effect. */
async function request(transport: MessageTransport, call: Call, value: Uint8Array): Promise<void> {
  const { address, topic, headers, timeoutMs } = call
  try {
    call.print(lineOf(await transport.request(address, topic, value, { headers, timeoutMs }), call.encoding))
  } catch (error) {
    if (!isSkeinError(error, 'ERR_SKEIN_NO_HANDLER') || error.maybeHandled !== false) throw error
    await stream(transport, call, [value]).catch((next: unknown) => {
      throw isSkeinError(next, 'ERR_SKEIN_NO_HANDLER') ? error : next
    })
  }
}

async function stream(transport: MessageTransport, call: Call, values: Values): Promise<void> {
  const { address, topic, headers, timeoutMs, signal, isRaw } = call
  const type = message(topic, { stream: 'bidi', input: BYTES, output: BYTES })
  const responses = isRaw
    ? transport.stream(address, topic, chunksOf(values), { headers, signal })
    : transport.stream(address, type, values, { headers, signal, timeoutMs })
  // Only a declared stream has a timeout of its own.
  const timer =
    isRaw && timeoutMs !== undefined ? setTimeout(call.abort, timeoutMs, timedOut(call)) : undefined
  try {
    for await (const bytes of responses) {
      call.print(lineOf(bytes, call.encoding))
      if (process.stdout.writableNeedDrain) await stdoutFlushed()
    }
  } finally {
    clearTimeout(timer)
  }
}

async function* chunksOf(values: Values): AsyncGenerator<Uint8Array> {
  yield* values
}

function timedOut({ topic, address }: Call): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_TIMEOUT',
    `stream ${JSON.stringify(topic)} with ${address} did not end in time`,
  )
}
