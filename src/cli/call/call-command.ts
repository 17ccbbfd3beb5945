/** `skein call`: calls a handler of a transport or a member. */
import { Command, Option } from 'commander'
import { parseAddress } from '../../base/address.js'
import type { SkeinError } from '../../base/errors.js'
import { timeoutCheck } from '../../messaging/check-options.js'
import { createTransport } from '../../node/create-transport.js'
import { CertificateFiles } from '../../node/settings/certificate-files.js'
import { TLS_SETTINGS } from '../../node/settings/table.js'
import { nodeSources, type TlsFlags } from '../../node/settings/tls.js'
import { silent } from '../../transport/network-options.js'
import { checkTls } from '../../transport/tls-options.js'
import { exitHelp } from '../exit.js'
import { linePrinter } from '../line-printer.js'
import { wrongUsage } from '../operate/operator-error.js'
import { clusterSecretsIn, secretsFromEnv } from '../secret-file.js'
import { addSettingFlags } from '../setting-flags.js'
import { whole } from '../whole.js'
import { type Call, request, stream } from './call.js'
import { watchDial } from './dial.js'
import { ENCODINGS, type Encoding } from './encodings.js'
import { headersOf, oneValue, STDIN, valuesOfLines } from './input.js'
import { reportFailure } from './outcome.js'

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
  const call: Call = {
    address,
    topic,
    encoding,
    headers,
    timeoutMs,
    isRaw,
    signal,
    abort,
    print: linePrinter(),
  }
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
