/** `skein entities`: lists, shows, deletes, exports and imports the saved states of entities, singletons and jobs. */
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import { inspect } from 'node:util'
import { Command } from 'commander'
import { type ImportFinding, type StoredEntity, staleText } from '../../cluster/entity-operator.js'
import { ImportEnd } from '../../cluster/import-end.js'
import { STRUCTURED_CODEC } from '../../messaging/values/structured.js'
import type { EntityRequest, EntityResult } from '../../operate/control-socket/entities.js'
import { CONTROL_LIMITS } from '../../operate/control-socket/limits.js'
import { exitHelp } from '../exit.js'
import { type AgentClient, printable } from './agent-client.js'
import { canAsk, confirm } from './confirm.js'
import { connectAgent } from './connect.js'
import { type EntityPage, jsonText, readPages, sourceText } from './entity-file.js'
import { deleteMessage, listMessages } from './entity-messages.js'
import { OPERATE_MEANINGS, type OperatorFlags, operatorCommand } from './operator-command.js'
import { OperatorError, wrongUsage } from './operator-error.js'

export interface Call {
  readonly client: AgentClient
  readonly name: string
  readonly flags: OperatorFlags & { readonly yes?: boolean; readonly all?: boolean }
  print(line: string): void
}

export function entitiesCommand(): Command {
  const parent = new Command('entities')
    .description('list, show, delete, export and import the saved states of entities')
    .addHelpText('after', exitHelp(OPERATE_MEANINGS))
  const add = (
    action: string,
    description: string,
    run: (call: Call, argument: string) => Promise<unknown>,
  ) => {
    const command: Command = operatorCommand<Call['flags']>(action, description, async (_, flags, print) => {
      const [name, argument] = argumentsOf(command, flags)
      await run({ client: await connectAgent(flags), name, flags, print }, argument)
    })
    parent.addCommand(command)
    const isOptional = action === 'export' || action === 'import'
    return command.argument(isOptional ? '[name]' : '<name>', 'the name of a sharded type, singleton or job')
  }
  add('list', 'print the ids of the entities that run or have a saved state', (call) => scan(call, 'list'))
  add('show', "print an entity's saved state, version and alarm", show).argument('<id>', 'the entity')
  add('delete', 'stop an entity, and delete its state and alarm', remove)
    .argument('<id>', 'the entity')
    .option('--yes', 'skip the confirmation')
  add('export', 'print all saved states, one JSON object per line', (call) =>
    call.flags.all ? exportAll(call) : scan(call, 'export'),
  ).option('--all', 'export every name, instead of one')
  add('import', 'save the entities of an export, replacing those with the same ids', importFile)
    .argument('[file]', 'the output of export, or - for standard input')
    .option('--all', 'import the output of export --all, without a name')
    .option('--yes', 'skip the confirmation')
  add('messages', 'list pending and parked messages', listMessages).argument(
    '[id]',
    'only those of this entity',
  )
  add('delete-message', 'delete a pending or parked message', deleteMessage)
    .argument('<message>', 'its id in that list')
    .option('--yes', 'skip the confirmation')
  return parent
}

/** `--all` takes the place of the name. */
function argumentsOf(command: Command, { all }: Call['flags']): [name: string, argument: string] {
  const words = all ? ['', ...command.args] : command.args
  const [, ...others] = command.registeredArguments.map((one) => ` <${one.name()}>`)
  if (words.length === 1 + others.length || command.name() === 'messages') return [words[0]!, words[1]!]
  throw wrongUsage(
    `expected \`skein entities ${command.name()} <name>${others}\`, or --all in place of the name`,
  )
}

async function exportAll(call: Call): Promise<void> {
  const { names = [], canExportAll } = await ask(call.client, { action: 'names' })
  const exported = canExportAll ? await scan(call, 'exportAll') : new Set<string>()
  for (const { name, isDeclared } of names) {
    // A node `WITHOUT_RECEIPTS` exports one name at a time.
    const found = canExportAll
      ? exported
      : await scan({ ...call, name }, isDeclared ? 'export' : 'exportStored')
    if (!isDeclared && found.has(name))
      warn(`no available member declares ${jsonText(name)}, so the export has its newest stored copy`)
  }
}

async function ask(client: AgentClient, request: EntityRequest): Promise<EntityResult> {
  const result = await client.entities(request)
  for (const id of result.stale ?? []) warn(`${printable('', staleText(id))}`)
  return result
}

/** Resolves with the names that have entities. */
async function scan(
  { client, name, flags, print }: Call,
  action: 'list' | 'export' | 'exportStored' | 'exportAll',
): Promise<Set<string>> {
  const lineOf = (one: StoredEntity) => {
    const line =
      action !== 'list' || flags.json
        ? jsonText(flags.all ? { name, ...one } : one)
        : String(printable('', one.id))
    if (Buffer.byteLength(line) <= CONTROL_LIMITS.entityLineBytesMax) return line
    throw new OperatorError(
      `the line of ${jsonText(one.id)} exceeds ${CONTROL_LIMITS.entityLineBytesMax} bytes; copy the folders instead. The output is incomplete`,
    )
  }
  const names = new Set<string>()
  let after: string | undefined
  do {
    const request = { action, after, ...(action !== 'exportAll' && { name }) }
    const { entities = [], next } = await ask(client, request).catch((error) => {
      throw after === undefined && !flags.all ? error : withNote(error, 'The output is incomplete')
    })
    if (entities.length > 0) print(entities.map(lineOf).join('\n'))
    for (const one of entities) names.add(one.name ?? name)
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain')
    after = next
  } while (after !== undefined)
  return names
}

async function show({ client, name, flags, print }: Call, id: string): Promise<void> {
  const [entity] = (await ask(client, { action: 'show', name, id })).entities ?? []
  if (entity === undefined) throw new OperatorError(`${entityText(name, id)} has no saved state`)
  if (flags.json) return print(jsonText(entity))
  const { version, alarmAtMs } = entity
  const alarm = alarmAtMs === undefined ? '' : `, alarm at ${new Date(alarmAtMs).toJSON()}`
  print(`${entityText(name, id)}${version ? `, version ${version}` : ''}${alarm}\n${stateText(entity)}`)
}

function stateText({ state, base64 }: StoredEntity): string {
  if (base64 === undefined) return jsonText(state, 2)
  try {
    const value = STRUCTURED_CODEC.decode(Buffer.from(base64, 'base64'))
    const text = inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null })
    return text.replace(/[^\P{Cc}\n]/gu, '\ufffd')
  } catch {
    return `Base64: ${jsonText(base64)}`
  }
}

async function remove({ client, name, flags, print }: Call, id: string): Promise<void> {
  if (flags.yes !== true && canAsk()) await confirm(`Permanently delete ${entityText(name, id)}?`)
  const { count } = await ask(client, { action: 'delete', name, id })
  if (flags.json) print(JSON.stringify({ deleted: count }))
  else print(`${entityText(name, id)} ${count === 0 ? 'had no saved state' : 'is deleted'}`)
}

async function importFile({ client, name, flags, print }: Call, path: string): Promise<void> {
  let imported = 0
  const askAbout = (page: Pick<EntityPage, 'name' | 'entities'>, action: 'check' | 'import' | 'post') =>
    ask(client, { action, name: page.name ?? name, entities: page.entities })
  let canPost = true
  const review = new ImportReview(path, async (page) => {
    const result = await askAbout(page, 'check')
    canPost &&= result.canPost === true
    return result.findings ?? []
  })
  const pages = () => readPages(path, flags.all)
  const target = flags.all ? 'the cluster' : jsonText(name)
  // A pipe can be read only once, so only a file is checked in advance.
  const isFile = path !== '-' && (await stat(path).catch(() => undefined))?.isFile() !== false
  const what = isFile ? countText(await checkFile(pages(), review)) : 'the entities'
  if (flags.yes !== true && canAsk())
    await confirm(`Import ${what} into ${target}, and replace those with the same ids?`)
  const end = new ImportEnd()
  try {
    for await (const page of pages()) {
      if (!isFile) {
        await review.check(page)
        review.flush()
      }
      const entities = page.entities.map((one) => end.postpone(page.name ?? name, one, canPost))
      if (entities.length > 0 || !flags.all)
        imported += (await askAbout({ ...page, entities }, 'import')).count
    }
    await end.finish((name, entities) => askAbout({ name, entities }, 'post'))
  } catch (error) {
    throw withNote(error, `The import stopped after ${countText(imported)}, and can be repeated`)
  }
  print(flags.json ? JSON.stringify({ imported }) : `imported ${countText(imported)} into ${target}`)
}

/** Resolves with the number of entities. */
async function checkFile(pages: AsyncIterable<EntityPage>, review: ImportReview): Promise<number> {
  let count = 0
  try {
    for await (const page of pages) {
      await review.check(page)
      count += page.entities.length
    }
  } catch (error) {
    throw withNote(error, 'Nothing changed')
  }
  review.flush()
  return count
}

function withNote(error: unknown, note: string): unknown {
  return error instanceof OperatorError
    ? new OperatorError(`${error.message}. ${note}`, error.code, error.exit)
    : error
}

function entityText(name: string, id: string): string {
  return `entity ${jsonText(id)} of ${jsonText(name)}`
}

function countText(count: number): string {
  return `${count} ${count === 1 ? 'entity' : 'entities'}`
}

/** The ranges of lines in one warning. */
const RANGES_LISTED = 20

/** Has the cluster check the pages of an import, and reports its findings by line number. */
class ImportReview {
  #migrated: [first: number, last: number][] = []
  #version = 0

  constructor(
    private readonly path: string,
    private readonly findingsOf: (page: EntityPage) => Promise<readonly ImportFinding[]>,
  ) {}

  /** Rejects with `OperatorError` if a line is refused. */
  async check(page: EntityPage): Promise<void> {
    const { entities, lineNumbers } = page
    if (entities.length === 0) return
    const findings = await this.findingsOf(page).catch((error) => this.#onError(error, lineNumbers))
    for (const { index, fault, migratesTo = 0 } of findings) {
      const line = lineNumbers[index]!
      if (fault !== undefined)
        throw wrongUsage(
          `line ${line} of ${sourceText(this.path)} cannot be imported: ${printable('', fault)}`,
        )
      if (migratesTo !== this.#version || this.#migrated.length >= RANGES_LISTED) this.flush()
      this.#version = migratesTo
      const last = this.#migrated.at(-1)
      if (last?.[1] === line - 1) last[1] = line
      else this.#migrated.push([line, line])
    }
  }

  /** Prints the pending warning. */
  flush(): void {
    const ranges = this.#migrated.map(([first, last]) => (first === last ? first : `${first}-${last}`))
    this.#migrated = []
    if (ranges.length === 0) return
    const lines = ranges.length === 1 && typeof ranges[0] === 'number' ? 'line' : 'lines'
    warn(
      `${lines} ${ranges.join(', ')} will be migrated to version ${this.#version}. A line without a version has version 0. If a state already has the current form, set "version":${this.#version} in its line`,
    )
  }

  #onError(error: unknown, lineNumbers: readonly number[]): never {
    if (!(error instanceof OperatorError)) throw error
    const what = `${sourceText(this.path)} could not be checked up to line ${lineNumbers.at(-1)}`
    throw new OperatorError(`${what}: ${error.message}`, error.code, error.exit)
  }
}

function warn(text: string): void {
  process.stderr.write(`warning: ${text}\n`)
}
