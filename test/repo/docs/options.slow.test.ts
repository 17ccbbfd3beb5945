/** Checks the names, types and defaults in the option reference against the code. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { describeOptions } from '../../../src/cluster/options/describe.js'
import { resolveBootstrapOptions } from '../../../src/discovery/bootstrap/options.js'
import { staticDiscovery } from '../../../src/discovery/static.js'
import { ROOT } from '../source/tree.js'
import { type Property, propertiesOf, publicTypes } from './public-types.js'

interface Row {
  readonly name: string
  readonly type: string
  readonly default: string
}

interface Section {
  readonly title: string
  /** The types listed below its heading. */
  readonly types: readonly string[]
  readonly rows: readonly Row[]
}

const ROW = /^\| `(\w+)` \| `(.+?)` \| (.+?) \| .*\|$/gm

const sections: readonly Section[] = readFileSync(join(ROOT, 'docs/reference/options.md'), 'utf8')
  .split(/^## /m)
  .slice(1)
  .map((text) => {
    const heading = text.slice(0, text.indexOf('\n'))
    return {
      title: heading,
      types: [...(/^Types?: .*/m.exec(text)?.[0] ?? '').matchAll(/`([A-Z]\w+)`/g)].map(([, name]) => name!),
      rows: [...text.matchAll(ROW)].map(([, name, type, value]) => ({
        name: name!,
        type: type!.replaceAll('\\|', '|'),
        default: value!,
      })),
    }
  })

const types = publicTypes()

/** skein passes these to a custom transport. Users never supply them. */
const NOT_GIVEN = ['TransportOptions']

const parts = (type: string) => type.split(' | ').sort()

/** Omits the options that a test cluster inherits from `joinCluster`. */
function ownOptionsOf(name: string): readonly Property[] {
  const inherited = name.startsWith('Test') ? propertiesOf(types.get('JoinOptions')!) : []
  return propertiesOf(types.get(name)!).filter(
    ({ declaration }) => !inherited.some((other) => other.declaration === declaration),
  )
}

it('has a section for each type of options', () => {
  const exported = [...types.keys()].filter(
    (name) => /(Options|Targets)$/.test(name) && !NOT_GIVEN.includes(name),
  )
  expect(sections.flatMap((section) => section.types).sort()).toEqual(exported.sort())
})

describe.each(sections)('$title', ({ types: names, rows }) => {
  const declared = new Map<string, Property>(
    names.flatMap((name) => ownOptionsOf(name).map((property) => [property.name, property] as const)),
  )

  it('has one row for each option', () => {
    expect(rows.map(({ name }) => name).sort()).toEqual([...declared.keys()].sort())
  })

  it('has their types', () => {
    const written = rows.map(({ name, type }) => [name, parts(type)])
    expect(written).toEqual(rows.map(({ name }) => [name, parts(declared.get(name)!.type)]))
  })

  it('marks no optional option as required', () => {
    const required = rows.filter((row) => row.default === 'required')
    expect(required.filter(({ name }) => declared.get(name)!.isOptional)).toEqual([])
  })
})

const BYTES: Readonly<Record<string, number>> = { KiB: 1024, MiB: 1024 ** 2 }

/** Parses a default such as `1000`, `'auto'` or 64 KiB. Returns undefined for prose. */
function literal(text: string): unknown {
  const size = /^(\d+) ([KM]iB)$/.exec(text)
  if (size !== null) return Number(size[1]) * BYTES[size[2]!]!
  const code = /^`('.*'|[\d.]+|true|false)`$/.exec(text)?.[1]
  return code === undefined ? undefined : JSON.parse(code.replaceAll("'", '"'))
}

const isEmpty = (value: unknown) =>
  value === undefined || value === '' || (typeof value === 'object' && Object.keys(value!).length === 0)

function expectDefaults(title: string, defaults: Readonly<Record<string, unknown>>): void {
  const { rows } = sections.find((section) => section.title === title)!
  const given = rows.filter(({ name }) => name in defaults && !isEmpty(defaults[name]))
  expect(given.length).toBeGreaterThan(0)
  expect(Object.fromEntries(given.map((row) => [row.name, literal(row.default)]))).toEqual(
    Object.fromEntries(given.map(({ name }) => [name, defaults[name]])),
  )
}

it('has the defaults of joinCluster and of its groups', () => {
  const given = { name: 'orders', listen: '127.0.0.1:7355' }
  const isTarget = ([path]: readonly [string, unknown]) => path.startsWith('detection.')
  const described = [
    ...Object.entries(describeOptions(given)),
    // Targets have defaults only if `detection` is set, which also changes the heartbeat defaults.
    ...Object.entries(describeOptions({ ...given, detection: {} })).filter(isTarget),
  ]
  const groups = new Map<string, Record<string, unknown>>()
  for (const [path, { value, origin }] of described) {
    // Derived values, strategies, certificates and signals are described in prose.
    if (origin !== 'default' || /^(downing\b|tls$|signal$)/.test(path)) continue
    const [key, group = 'joinCluster'] = path.split('.').reverse()
    groups.set(group, { ...groups.get(group), [key!]: value })
  }
  expect([...groups.keys()].sort()).toEqual(['detection', 'dial', 'heartbeat', 'joinCluster', 'messaging'])
  for (const [group, defaults] of groups) expectDefaults(group, defaults)
})

it('treats undefined as omitted, for each option of joinCluster', () => {
  const names = propertiesOf(types.get('JoinOptions')!).map(({ name }) => name)
  expect(names).toContain('snapshots')
  const given = { name: 'orders', listen: '127.0.0.1:7355' }
  const undefinedAll = Object.fromEntries(names.map((name) => [name, undefined]))
  expect(describeOptions({ ...undefinedAll, ...given })).toEqual(describeOptions(given))
})

it('has the defaults of the bootstrap', () => {
  const {
    discovery: _,
    requiredContactPoints: __,
    ...defaults
  } = resolveBootstrapOptions({
    discovery: staticDiscovery(['127.0.0.1:7626']),
    requiredContactPoints: 1,
  })
  expectDefaults('bootstrap', defaults)
})
