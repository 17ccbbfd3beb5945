// What the schemas of openapi.json say beyond TypeScript's types. A key is `Type.field`, after the interface
// or alias that declares the field. The build fails if a key matches no field.
export const UID = { type: 'string', pattern: '^[0-9a-f]{16}$' }

/** The fields whose numbers are whole, also inside a list or an object. */
const INTEGERS = {
  AuthorityFacts: 'term voters durableVoters',
  AuthorityWait: 'missingCount',
  CallCounts: 'calls buckets',
  ClusterExplanation: 'lanes',
  DataCenterFacts: 'members',
  EntityActivity: 'queued failures stateBytes pending parked',
  EntityResult: 'count',
  ImportFinding: 'index migratesTo',
  InstanceFigures: 'calls errors',
  Lineage: 'generation peak',
  LockOwnership: 'fence waiting',
  Member: 'metadataVersion',
  Ownership: 'unanswered',
  PhaseFacts: 'minMembers minMembersByRole',
  SnapshotFacts: 'elsewhere avoided uncopied',
  StoredEntity: 'version alarmAtMs',
  ListedMessage: 'storedAtMs bytes',
  TransportStatus: 'callerCount',
  UnitFault: 'count messages',
  UnitOwnership: 'shards',
  WorkWait: 'count',
  WorkWaits: 'omitted',
  ZoneFacts: 'members unreachable',
}

/** The fields that can be infinite or NaN, which JSON writes as null. */
const NULLABLE = { AccuracySeen: 'mistakesUpper95', PeerStatus: 'phi silentMs rttMs' }

/** Each function returns the refined schema of its field. */
export const REFINEMENTS = {
  ...eachField(INTEGERS, withIntegers),
  ...eachField(NULLABLE, adding({ type: ['number', 'null'] })),
  // An application's own strategy fills these.
  'Verdict.evidence': () => ({ type: 'object' }),
  'WhatIf.settings': () => ({ type: 'object' }),
  'Address.port': adding({ type: 'integer', minimum: 0, maximum: 65_535 }),
  'CallCounts.errors': () => ({ type: 'object', additionalProperties: { type: 'integer' } }),
  'EntityRequest.entities': adding({ items: { $ref: '#/components/schemas/Entity' } }),
  'InlineSchemas.onlyUnreachable': adding({ default: false }),
  'InlineSchemas.seeds': adding({ minItems: 1, maxItems: 64 }),
  'Member.upNumber': adding({ type: 'integer', minimum: 0 }),
  'Ownership.locks': adding({ maxItems: 200 }),
  'Ownership.units': adding({ maxItems: 2000 }),
}

function eachField(table, refine) {
  const keys = Object.entries(table).flatMap(([type, fields]) =>
    fields.split(' ').map((field) => `${type}.${field}`),
  )
  return Object.fromEntries(keys.map((key) => [key, refine]))
}

function adding(keywords) {
  return (schema) => ({ ...schema, ...keywords })
}

function withIntegers(schema) {
  const whole = (key, value) => (key === 'type' && value === 'number' ? 'integer' : value)
  return JSON.parse(JSON.stringify(schema), whole)
}
